package lane

import "iter"

// All returns the tables in any order.
func (ts *Tables) All() iter.Seq[*Table] {
	return func(yield func(*Table) bool) {
		if ts == nil {
			return
		}
		for _, t := range ts.byID {
			if !yield(t) {
				return
			}
		}
	}
}

// HasViewer reports whether a client is in the scope of any table.
func (ts *Tables) HasViewer(c Client) bool {
	for t := range ts.All() {
		if t.CountOf(c) > 0 {
			return true
		}
	}
	return false
}
