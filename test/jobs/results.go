package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const resultsDir = ".cache/verify"

// A tree has the hashes of the working tree's files, committed or not, unless git ignores them.
type tree struct {
	code string   // of all files but the docs, and of the table's variables
	docs []string // for each page its path and hash
}

func readTree(variables []string) (tree, error) {
	out, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		return tree{}, fmt.Errorf("list the files of the checkout with git: %w", err)
	}
	var code, docs []string
	for _, name := range variables {
		code = append(code, name+"="+os.Getenv(name))
	}
	for _, path := range slices.Sorted(strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00")) {
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
			continue // deleted, or a repository of its own
		}
		content, readErr := os.ReadFile(path)
		if err := errors.Join(err, readErr); err != nil {
			return tree{}, err
		}
		line := fmt.Sprintf("%s %o %x", path, info.Mode()&0o100, sha256.Sum256(content))
		if strings.HasPrefix(path, "docs/") || strings.HasSuffix(path, ".md") {
			docs = append(docs, line)
		} else {
			code = append(code, line)
		}
	}
	return tree{code: digest(code), docs: docs}, nil
}

func digest(lines []string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, "\x00"))))
}

// dir returns the directory of a job's results and logs. It changes with each input of the job.
func (t tree) dir(j job) string {
	dir := filepath.Join(resultsDir, t.code, j.Name)
	if j.docs == "" {
		return dir
	}
	pages := slices.DeleteFunc(slices.Clone(t.docs), func(line string) bool { return j.docs != "all" && !strings.HasPrefix(line, j.docs+" ") })
	return filepath.Join(dir, digest(pages))
}

type status string

const (
	pending status = "not run"
	passed  status = "passed"
	flaky   status = "FLAKY"
	failed  status = "FAILED"
)

// An attempt is a run of a job that has come to its end or timeout.
type attempt struct {
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`
	Error   string    `json:"error,omitempty"`
	Log     string    `json:"log"`
}

// A history has the attempts of one job with the same inputs, the oldest first.
type history []attempt

func readHistory(dir string) (h history, err error) {
	path := filepath.Join(dir, "results.json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s, which you can delete: %w", path, err)
	}
	return h, nil
}

func (h history) write(dir string) error {
	text, err := json.MarshalIndent(h, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "results.json")
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// A verdict is a job's line in the report.
type verdict struct {
	status  status
	seconds float64
	note    string
	failure string // the path of the log, if the last attempt has failed
}

func (v verdict) ok() bool { return v.status == passed || v.status == flaky }

func (h history) verdict() verdict {
	if len(h) == 0 {
		return verdict{status: pending}
	}
	last := h[len(h)-1]
	if last.Error != "" {
		return verdict{failed, last.Seconds, last.Error + ": " + last.Log, last.Log}
	}
	if i := slices.IndexFunc(h, func(a attempt) bool { return a.Error != "" }); i >= 0 {
		return verdict{flaky, last.Seconds, "passed after a failure: " + h[i].Log, ""}
	}
	return verdict{passed, last.Seconds, "", ""}
}
