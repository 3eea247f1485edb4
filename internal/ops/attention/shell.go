package attention

import (
	"fmt"
	"strconv"
	"strings"
)

const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:/-"

// ShellWord quotes a name that a client has chosen, for a command that the operator may paste. The result is printable. For a name that
// is not, it has the form $'…' of bash and zsh.
func ShellWord(name string) string {
	switch {
	case name != "" && strings.Trim(name, plainCharacters) == "":
		return name
	case !strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) || r == '\uFFFD' }):
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	word := []byte("$'")
	for _, b := range []byte(name) {
		if strings.IndexByte(plainCharacters, b) >= 0 {
			word = append(word, b)
		} else { // quotes too, so that a shell without this form still sees one word
			word = fmt.Appendf(word, `\%03o`, b)
		}
	}
	return string(word) + "'"
}
