package lab

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
)

// Log is a node's standard error over all its restarts. This process writes the file, so a disk fault of the daemon spares it.
type Log struct {
	file    *os.File
	mu      sync.Mutex
	written chan struct{} // closed at the next write
}

func createLog(path string) (*Log, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &Log{file: file, written: make(chan struct{})}, nil
}

// Write appends to the log.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.written)
	l.written = make(chan struct{})
	return l.file.Write(p)
}

// String returns the whole log.
func (l *Log) String() string {
	text, _ := l.read()
	return text
}

func (l *Log) read() (text string, written <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := os.ReadFile(l.file.Name())
	if err != nil {
		return err.Error(), l.written
	}
	return string(b), l.written
}

// Tail returns the last lines.
func (l *Log) Tail(lines int) string {
	all := strings.Split(strings.TrimSpace(l.String()), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// Await waits until a line after the first from bytes contains all of the words.
func (l *Log) Await(ctx context.Context, from int, words ...string) error {
	for {
		text, written := l.read()
		for line := range strings.Lines(text[min(from, len(text)):]) {
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
				return nil
			}
		}
		select {
		case <-written:
		case <-ctx.Done():
			return fmt.Errorf("no line of the log contains %q: %w", words, ctx.Err())
		}
	}
}

// Snapshots returns how many snapshots the node has begun, and whether the last one is unfinished. A single voter logs them only at
// level debug.
func (l *Log) Snapshots() (begun int, unfinished bool) {
	const begin, end = "starting snapshot up to", "snapshot complete up to" // Raft's messages
	text := l.String()
	return strings.Count(text, begin), strings.LastIndex(text, begin) > strings.LastIndex(text, end)
}
