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

// All yields the tables in no order.
func (ts *Tables) All(yield func(*Table) bool) { ts.Any(func(t *Table) bool { return !yield(t) }) }
