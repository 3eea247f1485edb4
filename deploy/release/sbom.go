package main

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"
)

type object = map[string]any

// sbom returns a CycloneDX 1.6 document. It is made from the binary's own build information, so it lists exactly the linked modules.
func (r release) sbom(binary []byte) ([]byte, error) {
	info, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		return nil, err
	}
	program := component("application", info.Main.Path, "v"+r.version)
	program["hashes"] = []object{{"alg": "SHA-256", "content": fmt.Sprintf("%x", sha256.Sum256(binary))}}
	program["licenses"] = []object{{"license": object{"id": "Apache-2.0"}}}

	libraries := []object{component("library", "stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, module := range info.Deps {
		if module.Replace != nil {
			module = module.Replace
		}
		library := component("library", module.Path, module.Version)
		// Not among "hashes": the sum in go.sum is not the hash of any one file.
		library["properties"] = []object{{"name": "go.sum", "value": module.Sum}}
		libraries = append(libraries, library)
	}
	var refs []any
	for _, library := range libraries {
		refs = append(refs, library["bom-ref"])
	}
	text, err := json.MarshalIndent(object{
		"bomFormat":    "CycloneDX",
		"specVersion":  "1.6",
		"version":      1,
		"metadata":     object{"timestamp": r.date.Format(time.RFC3339), "component": program},
		"components":   libraries,
		"dependencies": []object{{"ref": program["bom-ref"], "dependsOn": refs}},
	}, "", "  ")
	return append(text, '\n'), err
}

func component(kind, module, version string) object {
	purl := "pkg:golang/" + module + "@" + url.QueryEscape(version)
	return object{"type": kind, "name": module, "version": version, "purl": purl, "bom-ref": purl}
}
