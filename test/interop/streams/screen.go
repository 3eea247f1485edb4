package streams

import (
	"fmt"
	"io"
	"time"
)

// screen says lines. On a terminal the progress stays below them and is drawn anew; elsewhere it is a line too.
type screen struct {
	out      io.Writer
	terminal bool
	began    time.Time
	drawn    bool
}

func newScreen(out io.Writer, terminal bool) *screen {
	return &screen{out: out, terminal: terminal, began: time.Now()}
}

func (s *screen) every() time.Duration {
	if s.terminal {
		return 500 * time.Millisecond
	}
	return 3 * time.Second
}

func (s *screen) clock() string { return fmt.Sprintf("%4.0fs  ", time.Since(s.began).Seconds()) }

func (s *screen) say(format string, args ...any) {
	s.print(s.clock() + fmt.Sprintf(format, args...) + "\n")
}

// print writes text that stays. Lines that are drawn anew end without a line break.
func (s *screen) print(text string) {
	if s.drawn {
		text = "\n" + text
	}
	s.drawn = false
	fmt.Fprint(s.out, text)
}

// show tells the progress.
func (s *screen) show(progress string) {
	line := s.clock() + progress
	if s.terminal {
		fmt.Fprint(s.out, "\r\x1b[K"+line)
		s.drawn = true
		return
	}
	fmt.Fprintln(s.out, line)
}
