package demo

import (
	"strings"
	"unicode/utf8"
)

// columns is the width of the output. A line that the terminal wraps would also upset the count of lines to erase.
const columns = 80

// hangingIndent lines continuations up with the text after a time stamp.
const hangingIndent = "       "

// wrap breaks long lines at spaces. A word that is too long for any line, such as a path, stays whole.
func wrap(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		var b strings.Builder
		width := 0
		for n, word := range strings.Split(line, " ") {
			size := utf8.RuneCountInString(word)
			if width > len(hangingIndent) && width+1+size > columns {
				b.WriteString("\n" + hangingIndent)
				width = len(hangingIndent)
			} else if n > 0 {
				b.WriteByte(' ')
				width++
			}
			b.WriteString(word)
			width += size
		}
		lines[i] = b.String()
	}
	return strings.Join(lines, "\n")
}
