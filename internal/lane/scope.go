package lane

// Any reports whether f holds for a table.
func (ts *Tables) Any(f func(*Table) bool) bool {
	if ts == nil {
		return false
	}
	// The order is not seen: only the result is returned.
	for _, t := range ts.byID {
		if f(t) {
			return true
		}
	}
	return false
}

// InAnyScope reports whether a client is in the scope of any table.
func (ts *Tables) InAnyScope(c Client) bool {
	return ts.Any(func(t *Table) bool { return t.CountOf(c) > 0 })
}
