package install

import (
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/CycloneDX/cyclonedx-go"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

const host = runtime.GOOS + "/" + runtime.GOARCH

var (
	onlyPlatforms = flag.String("platforms", "", "PLATFORMS of make release; must include this machine's")
	cold          = flag.Bool("cold", false, "give the second build an empty build cache")
)

func TestRelease(t *testing.T) {
	platforms := *onlyPlatforms
	if testing.Short() {
		platforms = host
	} else {
		shell.Need(t, "mandoc", "debootstrap", "systemd-analyze")
	}
	repo := snapshot(t)
	t.Log(repo.Run(t, "make", "release", "PLATFORMS="+platforms))
	dist := shell.Shell{Dir: filepath.Join(repo.Dir, "dist")}
	artifact := func(platform string) string {
		return filepath.Join(dist.Dir, "coordinatord_"+version+"_"+strings.ReplaceAll(platform, "/", "_"))
	}

	t.Run("bad input is refused", func(t *testing.T) {
		for _, variable := range []string{"VERSION=latest", "PLATFORMS=windows/amd64", "SOURCE_DATE_EPOCH=today"} {
			_, err := repo.Try("make", "release", variable)
			_, value, _ := strings.Cut(variable, "=")
			require.ErrorContains(t, err, fmt.Sprintf("%q is not", value))
		}
	})
	t.Run("checksums", func(t *testing.T) {
		require.Len(t, glob(t, dist.Dir, "*"), 1+strings.Count(dist.Run(t, "sha256sum", "--check", "SHA256SUMS"), ": OK"))
	})
	t.Run("same bytes from another directory, umask and time zone", func(t *testing.T) {
		other := shell.Shell{Dir: t.TempDir(), Env: append(slices.Clone(repo.Env), "TZ=Asia/Tokyo", "GOFLAGS=-tags=invariants")}
		if *cold {
			other.Env = append(other.Env, "GOCACHE="+t.TempDir())
		}
		other.Run(t, "sh", "-c", `umask 077 && git clone "$0" . && make release PLATFORMS="$1"`, repo.Dir, platforms)
		other.Run(t, "diff", "-r", "dist", dist.Dir)
	})
	for platform := range strings.FieldsSeq(cmp.Or(strings.ReplaceAll(platforms, ",", " "), "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64")) {
		t.Run(platform, func(t *testing.T) {
			prefix := shell.Shell{Dir: t.TempDir()}
			prefix.Run(t, "mkdir", "-m", "700", "share")
			prefix.Run(t, "tar", "-xzf", artifact(platform)+".tar.gz", "--strip-components=1")
			require.Equal(t, "700", prefix.Run(t, "stat", "-c", "%a", "share"), "an existing directory keeps its mode")
			checkBinary(t, prefix.Dir, platform)
			checkSBOM(t, prefix.Dir, shell.Read(t, artifact(platform)+".cdx.json"))
			if platform == host {
				checkHelp(t, prefix)
			}
			if arch, ok := strings.CutPrefix(platform, "linux/"); ok && !testing.Short() {
				require.Equal(t, "Version: 1.2.3~rc.1\nArchitecture: "+arch, dist.Run(t, "dpkg-deb", "--field", artifact(platform)+".deb", "Version", "Architecture"))
			}
		})
	}
	if !testing.Short() {
		t.Run("Debian", func(t *testing.T) { checkDebian(t, artifact(host)+".deb") })
	}
}

func glob(t *testing.T, dir, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

func checkBinary(t *testing.T, prefix, platform string) {
	binary := filepath.Join(prefix, "bin/coordinatord")
	info, err := buildinfo.ReadFile(binary)
	require.NoError(t, err)
	system, arch, _ := strings.Cut(platform, "/")
	require.Subset(t, info.Settings, []debug.BuildSetting{{Key: "GOOS", Value: system}, {Key: "GOARCH", Value: arch}, {Key: "CGO_ENABLED", Value: "0"}})
	if system == "linux" {
		f, err := elf.Open(binary)
		require.NoError(t, err)
		defer f.Close()
		require.Nil(t, f.Section(".interp"), "a static binary needs no loader")
	}
}

// checkSBOM validates the SBOM by the CycloneDX schema, and compares it with the binary and the licences.
func checkSBOM(t *testing.T, prefix, text string) {
	decode := func(text string) (document any) {
		require.NoError(t, json.Unmarshal([]byte(text), &document))
		return document
	}
	const base = "http://cyclonedx.org/schema/"
	library := shell.Shell{}.Run(t, "go", "list", "-f", "{{.Dir}}", "github.com/CycloneDX/cyclonedx-go")
	compiler := jsonschema.NewCompiler()
	for _, name := range []string{"bom-1.6", "spdx", "jsf-0.82"} {
		require.NoError(t, compiler.AddResource(base+name+".schema.json", decode(shell.Read(t, glob(t, library, "schema/"+name+".*.json")[0]))))
	}
	schema, err := compiler.Compile(base + "bom-1.6.schema.json")
	require.NoError(t, err)
	require.NoError(t, schema.Validate(decode(text)))

	var bom cyclonedx.BOM
	require.NoError(t, json.Unmarshal([]byte(text), &bom))
	binary := shell.Read(t, prefix, "bin/coordinatord")
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256([]byte(binary))), (*bom.Metadata.Component.Hashes)[0].Value)
	var listed []string
	for _, c := range *bom.Components {
		listed = append(listed, c.Name+"@"+c.Version)
	}
	info, err := buildinfo.Read(strings.NewReader(binary))
	require.NoError(t, err)
	licences := shell.Read(t, prefix, "share/doc/coordinatord/THIRD_PARTY_LICENSES")
	require.Len(t, listed, len(info.Deps)+1, "the modules and the standard library")
	for _, dep := range info.Deps {
		require.Contains(t, listed, dep.Path+"@"+dep.Version)
		require.Contains(t, licences, "==== "+dep.Path+"@"+dep.Version)
	}
}

func checkHelp(t *testing.T, prefix shell.Shell) {
	require.Contains(t, prefix.Run(t, "bin/coordinatord", "version"), " v"+version+" ")
	require.Contains(t, prefix.Run(t, "bash", "-c", ". share/bash-completion/completions/coordinatord && complete -p"), " coordinatord")
	// The scripts of all shells ask the binary in this way.
	require.Contains(t, prefix.Run(t, "bin/coordinatord", "__complete", "groups", "desc"), "describe\t")
	pages := glob(t, prefix.Dir, "share/man/man1/*.1")
	if !testing.Short() {
		prefix.Run(t, append([]string{"mandoc", "-T", "lint", "-W", "warning"}, pages...)...)
	}
}
