package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const mainPackage = "./cmd/coordinatord"

// Paths below the installation prefix.
const (
	binaryPath = "bin/coordinatord"
	docDir     = "share/doc/coordinatord/"
	manDir     = "share/man/man1/"
)

var completionPaths = map[string]string{
	"bash": "share/bash-completion/completions/coordinatord",
	"fish": "share/fish/vendor_completions.d/coordinatord.fish",
	"zsh":  "share/zsh/site-functions/_coordinatord",
}

// documents maps names in docDir to files of the repository.
var documents = map[string]string{
	"CHANGELOG.md":                    "CHANGELOG.md",
	"LICENSE":                         "LICENSE",
	"README.md":                       "README.md",
	"examples/alerts.yml":             "deploy/alerts.yml",
	"examples/grafana-dashboard.json": "deploy/grafana-dashboard.json",
	"examples/keda-lanes.yaml":        "deploy/keda/lanes.yaml",
	"examples/keda-view.yaml":         "deploy/keda/view.yaml",
	"examples/keda-auth.yaml":         "deploy/keda/authentication.yaml",
	"examples/prometheus.yml":         "deploy/prometheus.yml",
}

func output(env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Stderr = env, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", name, args[0], err)
	}
	return out, nil
}

// goEnv overrides the builder's own settings that would change the binary.
func (p platform) goEnv() []string {
	return append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0",
		"GOFLAGS=-mod=readonly", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off", "GOEXPERIMENT=")
}

// compile returns the path of the binary for p, in the directory work.
func (r release) compile(work string, p platform) (string, error) {
	binary := filepath.Join(work, p.os+"-"+p.arch)
	_, err := output(p.goEnv(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -X main.release=v"+r.version, "-o", binary, mainPackage)
	return binary, err
}

// helpFiles returns what all platforms share: documents, and the man pages and completions that a binary for this machine writes.
func (r release) helpFiles(work string) (tree, error) {
	binary, err := r.compile(work, platform{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return nil, err
	}
	files := make(tree)
	env := []string{fmt.Sprintf("SOURCE_DATE_EPOCH=%d", r.date.Unix())}
	for shell, path := range completionPaths {
		script, err := output(env, binary, "completion", shell)
		if err != nil {
			return nil, err
		}
		files[path] = file{script, regular}
	}
	dir := filepath.Join(work, "man")
	if _, err := output(env, binary, "man", dir); err != nil {
		return nil, err
	}
	pages, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, page := range pages {
		if err := files.read(manDir+page.Name(), filepath.Join(dir, page.Name()), regular); err != nil {
			return nil, err
		}
	}
	for name, source := range documents {
		if err := files.read(docDir+name, source, regular); err != nil {
			return nil, err
		}
	}
	return files, nil
}

var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)(\.txt|\.md)?$`)

// thirdPartyLicences joins the licences and notices of the modules linked for p. Most of them require that of a binary distribution.
func thirdPartyLicences(p platform) ([]byte, error) {
	out, err := output(p.goEnv(), "go", "list", "-buildvcs=false", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}", mainPackage)
	if err != nil {
		return nil, err
	}
	all := []byte("coordinatord contains the Go modules below, unmodified. `go mod download MODULE@VERSION` fetches the source of each.\n" +
		"It also contains Go's standard library, under the same licence as golang.org/x/sys.\n")
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(string(out)))) {
		module, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !licenceFile.MatchString(e.Name()) })
		if len(entries) == 0 {
			return nil, fmt.Errorf("%s has no licence file", module)
		}
		for _, e := range entries {
			text, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			all = fmt.Appendf(all, "\n==== %s: %s\n\n%s", module, e.Name(), text)
		}
	}
	return all, nil
}
