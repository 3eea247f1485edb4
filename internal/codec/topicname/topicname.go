// Package topicname has Kafka's rule for the names of topics, for pure packages too.
package topicname

// Legal reports whether Kafka accepts a topic name: 1 to 249 letters, digits, dots, underscores and dashes, but not "." or "..".
func Legal(name string) bool {
	if name == "" || len(name) > 249 || name == "." || name == ".." {
		return false
	}
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}
