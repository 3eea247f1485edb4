package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/coordinatord/coordinatord/internal/daemon"
)

const (
	configFlag     = "config"
	envPrefix      = "COORDINATORD_"
	maxConfigBytes = 1 << 20
)

// cacheVariable is the download directory of the make targets. A shell that exports it also runs the daemon.
const cacheVariable = envPrefix + "CACHE"

// laneGroupsKey is a second name of --lanes-groups, in the style of the other group settings.
const laneGroupsKey = "group.lanes.groups"

// flagName returns the flag of a setting's name.
func flagName(name string) string {
	if name == laneGroupsKey {
		return daemon.LaneGroupsFlag
	}
	return name
}

// Annotations of flags.
const (
	commandLineOnly = "coordinatord_command_line_only" // it selects or triggers an action, so neither environment nor file may set it
	secret          = "coordinatord_secret"            // never logged
	fromFile        = "coordinatord_from_file"         // the settings file from which a secret was read
)

// source is where a setting came from. A greater one takes precedence; 0 is the default.
type source int

const (
	sourceFile source = iota + 1
	sourceEnvironment
	sourceCommandLine
)

// kubernetesLink matches the variables that Kubernetes puts into every container's environment for a service whose name begins with
// "coordinatord"; no setting has such a name.
var kubernetesLink = regexp.MustCompile(`^COORDINATORD_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?)$`)

// applySettings sets the flags of cmd that the command line has not set, from the environment and then from the file. A name that no
// command knows is an error in both. The environment may hold settings of other commands, since operators run status in a daemon's
// container. So may the file, unless cmd runs a daemon.
func (a *app) applySettings(cmd *cobra.Command) error {
	if !cmd.HasParent() || cmd.Name() == "help" || cmd.Parent().Name() == "completion" {
		return nil
	}
	known := map[string]bool{laneGroupsKey: true} // name → a flag of some command
	walk(cmd.Root(), func(f *pflag.Flag) { known[f.Name] = true })

	a.sources = make(map[string]source)
	cmd.Flags().Visit(func(f *pflag.Flag) { a.sources[f.Name] = sourceCommandLine })
	if err := a.applyEnvironment(cmd, known); err != nil {
		return err
	}
	config := cmd.Flags().Lookup(configFlag)
	if err := a.expandHome(config); err != nil {
		return err
	}
	if path := config.Value.String(); path != "" {
		if err := a.applyFile(cmd, path, known); err != nil {
			return err
		}
	}
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && pathFlag.MatchString(f.Name) {
			err = a.expandHome(f)
		}
	})
	return err
}

// pathFlag matches the flags that name a file or a directory.
var pathFlag = regexp.MustCompile(`-(dir|file|cert|key|ca)$`)

// expandHome replaces a leading ~ in a path by the home directory. No shell does so in a file or after --flag=. A path that exists
// as it is written stays: it may hold a daemon's state.
func (a *app) expandHome(f *pflag.Flag) error {
	path := f.Value.String()
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return nil
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		a.warnf(`--%s: %s is taken from a directory named "~" in the current one, not from the home directory; give an absolute path`, f.Name, path)
		return nil
	}
	for _, kv := range a.env {
		if home, ok := strings.CutPrefix(kv, "HOME="); ok && home != "" {
			return f.Value.Set(filepath.Join(home, path[1:]))
		}
	}
	return usagef("--%s: %s begins with ~, but HOME is not set", f.Name, path)
}

func walk(cmd *cobra.Command, f func(*pflag.Flag)) {
	visit := func(flag *pflag.Flag) {
		if flag.Name != "help" && flag.Annotations[commandLineOnly] == nil {
			f(flag)
		}
	}
	cmd.Flags().VisitAll(visit)
	cmd.PersistentFlags().VisitAll(visit)
	for _, c := range cmd.Commands() {
		if c.Name() != "completion" && c.Name() != "help" {
			walk(c, f)
		}
	}
}

// envName is the variable of a flag.
func envName(flag string) string {
	return envPrefix + strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(flag))
}

func (a *app) applyEnvironment(cmd *cobra.Command, known map[string]bool) error {
	names := make(map[string]string, len(known)) // variable → flag
	for name := range known {
		names[envName(name)] = flagName(name)
	}
	for _, kv := range a.env {
		key, value, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(key, envPrefix) {
			continue
		}
		name, ok := names[key]
		if !ok {
			if kubernetesLink.MatchString(key) || key == cacheVariable {
				continue
			}
			return usagef("%s is set in the environment, but there is no such setting%s", key, similar(key, names))
		}
		flag := cmd.Flags().Lookup(name)
		if flag == nil || a.sources[name] > 0 {
			continue
		}
		if err := cmd.Flags().Set(name, value); err != nil {
			return usagef("%s=%s: %s", key, maskedValue(flag, value), cause(err))
		}
		a.sources[name] = sourceEnvironment
	}
	return nil
}

func (a *app) applyFile(cmd *cobra.Command, path string, known map[string]bool) error {
	settings, err := a.readFile(path)
	if err != nil {
		return err
	}
	for _, s := range settings {
		flag := cmd.Flags().Lookup(s.key)
		switch {
		case !known[s.key]:
			return usagef("%s:%d: unknown key %q%s", path, s.line, s.key, didYouMean("", nearest(s.key, sortedKeys(known))))
		case s.key == configFlag:
			return usagef("%s:%d: unknown key %q", path, s.line, s.key)
		case flag == nil && cmd.Annotations[runsDaemon] != "":
			return usagef("%s:%d: key %q does not belong to %s", path, s.line, s.key, cmd.CommandPath())
		case flag == nil || a.sources[s.key] > 0:
			continue
		}
		if err := cmd.Flags().Set(s.key, s.value); err != nil {
			return usagef("%s:%d: %s: %s: %s", path, s.line, s.key, maskedValue(flag, s.value), cause(err))
		}
		a.sources[s.key] = sourceFile
		if flag.Annotations[secret] != nil {
			flag.Annotations[fromFile] = []string{path}
		}
	}
	return nil
}

// fileEntry is one key of the file.
type fileEntry struct {
	key, value string
	line       int
}

// readFile reads the keys of a YAML file in their order. A key may be written whole (group.max.size: 100) or nested at its
// dots; a list is joined with commas, as the flag takes it.
func (a *app) readFile(path string) ([]fileEntry, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, usagef("--%s: %w", configFlag, err)
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
	if err != nil {
		return nil, usagef("--%s: %w", configFlag, err)
	}
	if len(text) > maxConfigBytes {
		return nil, usagef("--%s: %s is larger than %d bytes", configFlag, path, maxConfigBytes)
	}
	var doc yaml.Node
	documents := yaml.NewDecoder(bytes.NewReader(text))
	if err := documents.Decode(&doc); err != nil && !errors.Is(err, io.EOF) {
		return nil, usagef("%s: %s%s", path, strings.TrimPrefix(err.Error(), "yaml: "), pasteHint(string(text)))
	}
	if len(doc.Content) == 0 {
		return nil, nil // an empty file, or comments only
	}
	if doc.Content[0].Kind != yaml.MappingNode {
		return nil, usagef("%s:%d: settings are written as key: value", path, doc.Content[0].Line)
	}
	if hasMore(documents) { // only a warning: running deployments have such files
		a.warnf("%s: only the first YAML document is read; the settings after the next --- have no effect", path)
	}
	var out []fileEntry
	if err := flatten(path, "", doc.Content[0], &out); err != nil {
		return nil, err
	}
	seen := make(map[string]int, len(out))
	for _, s := range out {
		if first, twice := seen[s.key]; twice {
			return nil, usagef("%s:%d: key %q is already set in line %d", path, s.line, s.key, first)
		}
		seen[s.key] = s.line
	}
	return out, nil
}

// pasteHint names typical leftovers of pasting. The parser's errors do not name the character, and sometimes have the wrong line.
func pasteHint(text string) string {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(strings.TrimLeft(line, " "), "#")
		switch {
		case strings.HasPrefix(line, "\t"):
			return fmt.Sprintf("; line %d is indented with a tab, and YAML needs spaces", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Sprintf("; line %d is a Markdown fence", i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Sprintf("; line %d has a no-break space", i+1)
		}
	}
	return ""
}

// hasMore reports whether another non-empty document follows.
func hasMore(documents *yaml.Decoder) bool {
	for {
		var doc yaml.Node
		if err := documents.Decode(&doc); err != nil {
			return !errors.Is(err, io.EOF)
		}
		if len(doc.Content) > 0 && doc.Content[0].Tag != "!!null" {
			return true
		}
	}
}

func flatten(path, prefix string, m *yaml.Node, out *[]fileEntry) error {
	for i := 0; i+1 < len(m.Content); i += 2 {
		k, v := m.Content[i], m.Content[i+1]
		key := prefix + k.Value
		switch {
		case k.Kind != yaml.ScalarNode:
			return usagef("%s:%d: a key must be a plain name", path, k.Line)
		case v.Kind == yaml.MappingNode:
			if err := flatten(path, key+".", v, out); err != nil {
				return err
			}
			continue
		case v.Kind == yaml.ScalarNode && v.Tag == "!!null":
			return usagef("%s:%d: key %q has no value", path, k.Line, key)
		case v.Kind == yaml.ScalarNode:
			*out = append(*out, fileEntry{flagName(key), v.Value, k.Line})
		case v.Kind == yaml.SequenceNode:
			items := make([]string, 0, len(v.Content))
			for _, item := range v.Content {
				if item.Kind != yaml.ScalarNode || item.Tag == "!!null" {
					return usagef("%s:%d: key %q must be a list of plain values", path, item.Line, key)
				}
				items = append(items, item.Value)
			}
			*out = append(*out, fileEntry{flagName(key), strings.Join(items, ","), k.Line})
		default:
			return usagef("%s:%d: key %q has a value that cannot be used (aliases are not followed)", path, k.Line, key)
		}
	}
	return nil
}

// cause strips pflag's mention of the flag: the caller names the variable or the key.
func cause(err error) string {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return invalid.Unwrap().Error()
	}
	return err.Error()
}

func maskedValue(f *pflag.Flag, value string) string {
	if f.Annotations[secret] != nil {
		return "(secret)"
	}
	return fmt.Sprintf("%q", value)
}

// similar suggests the variable that differs least, if one is close.
func similar(key string, names map[string]string) string {
	best, at := "", 4
	sorted := make([]string, 0, len(names))
	for n := range names {
		sorted = append(sorted, n)
	}
	slices.Sort(sorted)
	for _, n := range sorted {
		if d := distance(key, n); d < at {
			best, at = n, d
		}
	}
	if best == "" {
		return ""
	}
	return "; did you mean " + best + "?"
}

// distance returns the Levenshtein distance of two strings, in bytes.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal, row[j+1] = row[j+1], cost
		}
	}
	return row[len(b)]
}
