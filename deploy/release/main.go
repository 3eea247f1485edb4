// Command release builds the files of a release into dist/: for each platform an archive and an SBOM, for Linux also a Debian package,
// and the checksums of all. Run it through `make release`.
//
// The output depends only on the source, the version, the date of the commit and the Go toolchain. That is why the archives are written
// with the standard library: tar, gzip and dpkg-deb differ between machines, and a tool such as GoReleaser between its versions.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const outputDir = "dist"

var (
	supported       = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}
	semanticVersion = regexp.MustCompile(`^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.]+)?$`)
)

type platform struct{ os, arch string }

// release is what to build.
type release struct {
	version   string    // without the leading v
	date      time.Time // of every file
	platforms []platform
}

func main() {
	version := flag.String("version", "", "semantic version, such as v1.2.3")
	platforms := flag.String("platforms", "", "os/arch, separated by spaces or commas; empty: all")
	flag.Parse()
	r, err := newRelease(*version, *platforms)
	if err == nil {
		err = r.write()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func newRelease(version, platforms string) (release, error) {
	r := release{version: strings.TrimPrefix(version, "v")}
	if !semanticVersion.MatchString("v" + r.version) {
		return r, fmt.Errorf("%q is not a semantic version: build in a git checkout, or give one, as in VERSION=v1.2.3", version)
	}
	names := strings.Fields(strings.ReplaceAll(platforms, ",", " "))
	if len(names) == 0 {
		names = supported
	}
	for _, name := range names {
		if !slices.Contains(supported, name) {
			return r, fmt.Errorf("PLATFORMS: %q is not one of %s", name, strings.Join(supported, ", "))
		}
		system, arch, _ := strings.Cut(name, "/")
		r.platforms = append(r.platforms, platform{system, arch})
	}
	var err error
	r.date, err = sourceDate()
	return r, err
}

// sourceDate is SOURCE_DATE_EPOCH, or else the date of the commit.
func sourceDate() (time.Time, error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	if epoch == "" {
		out, err := output(os.Environ(), "git", "log", "-1", "--no-show-signature", "--format=%ct")
		if err != nil {
			return time.Time{}, fmt.Errorf("outside a git checkout, set SOURCE_DATE_EPOCH: %w", err)
		}
		epoch = strings.TrimSpace(string(out))
	}
	seconds, err := strconv.ParseUint(epoch, 10, 32)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %q is not a number of seconds since 1970", epoch)
	}
	return time.Unix(int64(seconds), 0).UTC(), nil
}

// write replaces outputDir, but only after everything has been built.
func (r release) write() error {
	work, err := os.MkdirTemp("", "coordinatord-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	fmt.Fprintf(os.Stderr, "Release v%s. The first build for each platform takes a minute or two.\n", r.version)
	help, err := r.helpFiles(work)
	if err != nil {
		return err
	}
	artifacts := make(map[string][]byte)
	for _, p := range r.platforms {
		fmt.Fprintf(os.Stderr, "building %s/%s\n", p.os, p.arch)
		built, err := r.artifacts(work, p, help)
		if err != nil {
			return fmt.Errorf("%s/%s: %w", p.os, p.arch, err)
		}
		maps.Copy(artifacts, built)
	}

	if err := errors.Join(os.RemoveAll(outputDir), os.Mkdir(outputDir, 0o755)); err != nil {
		return err
	}
	var sums []byte
	for _, name := range slices.Sorted(maps.Keys(artifacts)) {
		if err := os.WriteFile(filepath.Join(outputDir, name), artifacts[name], 0o644); err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(artifacts[name]), name)
	}
	fmt.Fprintf(os.Stdout, "%s/SHA256SUMS:\n%s", outputDir, sums)
	return os.WriteFile(filepath.Join(outputDir, "SHA256SUMS"), sums, 0o644)
}

// artifacts returns the release's files for one platform, by name.
func (r release) artifacts(work string, p platform, help tree) (map[string][]byte, error) {
	binary, err := r.compile(work, p)
	if err != nil {
		return nil, err
	}
	licences, err := thirdPartyLicences(p)
	if err != nil {
		return nil, err
	}
	// prefix has the layout of /usr or /usr/local.
	prefix := maps.Clone(help)
	prefix[docDir+"THIRD_PARTY_LICENSES"] = file{licences, regular}
	if err := prefix.read(binaryPath, binary, executable); err != nil {
		return nil, err
	}

	name := fmt.Sprintf("coordinatord_%s_%s_%s", r.version, p.os, p.arch)
	built := make(map[string][]byte)
	built[name+".cdx.json"], err = r.sbom(prefix[binaryPath].data)
	if err != nil {
		return nil, err
	}
	built[name+".tar.gz"], err = prefix.archive(name, r.date)
	if err != nil {
		return nil, err
	}
	if p.os == "linux" {
		built[name+".deb"], err = r.debianPackage(p.arch, prefix)
	}
	return built, err
}
