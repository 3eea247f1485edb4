package main

import (
	"compress/gzip"
	"crypto/md5"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	debianSources = "deploy/debian/"
	settingsPath  = "etc/coordinatord/coordinatord.yaml"
)

// debianVersion keeps the order of semantic versions: for dpkg a pre-release begins with ~, and a dash would begin a package revision.
func debianVersion(version string) string {
	return strings.ReplaceAll(strings.Replace(version, "-", "~", 1), "-", ".")
}

// debianPackage returns a package in the format of deb(5), with prefix as /usr.
func (r release) debianPackage(arch string, prefix tree) ([]byte, error) {
	data, err := debianData(prefix)
	if err != nil {
		return nil, err
	}
	control, err := r.debianControl(arch, data)
	if err != nil {
		return nil, err
	}
	controlArchive, err := control.withDirectories().archive(".", r.date)
	if err != nil {
		return nil, err
	}
	dataArchive, err := data.withDirectories().archive(".", r.date)
	if err != nil {
		return nil, err
	}
	deb := []byte("!<arch>\n")
	deb = r.appendMember(deb, "debian-binary", []byte("2.0\n"))
	deb = r.appendMember(deb, "control.tar.gz", controlArchive)
	return r.appendMember(deb, "data.tar.gz", dataArchive), nil
}

// appendMember adds a file to an ar archive. The header has name, date, owner, group, mode and size.
func (r release) appendMember(ar []byte, name string, data []byte) []byte {
	ar = fmt.Appendf(ar, "%-16s%-12d%-6d%-6d%-8o%-10d`\n", name, r.date.Unix(), 0, 0, 0o100644, len(data))
	ar = append(ar, data...)
	if len(data)%2 == 1 {
		ar = append(ar, '\n')
	}
	return ar
}

// debianData returns the installed files, where Debian expects them.
func debianData(prefix tree) (tree, error) {
	data := make(tree)
	for name, f := range prefix {
		switch {
		case strings.HasPrefix(name, manDir):
			name, f.data = name+".gz", compress(f.data, gzip.BestCompression)
		case name == docDir+"CHANGELOG.md":
			name, f.data = docDir+"changelog.gz", compress(f.data, gzip.BestCompression)
		case name == docDir+"LICENSE":
			name = docDir + "copyright"
		case name == completionPaths["zsh"]:
			name = "share/zsh/vendor-completions/_coordinatord"
		}
		data["usr/"+name] = f
	}
	return data, errors.Join(
		data.read(settingsPath, debianSources+"coordinatord.yaml", regular),
		data.read("usr/lib/systemd/system/coordinatord.service", debianSources+"coordinatord.service", regular),
	)
}

func (r release) debianControl(arch string, data tree) (tree, error) {
	var sums []byte
	var kibibytes int
	for _, name := range slices.Sorted(maps.Keys(data)) {
		kibibytes += (len(data[name].data) + 1023) / 1024
		if name != settingsPath { // dpkg keeps the sums of conffiles itself
			sums = fmt.Appendf(sums, "%x  %s\n", md5.Sum(data[name].data), name)
		}
	}
	control := tree{"md5sums": {sums, regular}, "conffiles": {[]byte("/" + settingsPath + "\n"), regular}}
	for name, mode := range map[string]int64{"control": regular, "postinst": executable, "prerm": executable, "postrm": executable} {
		if err := control.read(name, debianSources+name, mode); err != nil {
			return nil, err
		}
	}
	fields := strings.NewReplacer("${version}", debianVersion(r.version), "${arch}", arch, "${size}", strconv.Itoa(kibibytes))
	control["control"] = file{[]byte(fields.Replace(string(control["control"].data))), regular}
	return control, nil
}
