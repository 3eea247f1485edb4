package codec

// maxInterned and maxInternedLen bound an Interner's memory: at most about 16 MiB.
const (
	maxInterned    = 65536
	maxInternedLen = 256
)

// Interner gives equal strings the same memory. Names of groups, topics and members recur in every commit. A nil Interner just copies.
type Interner struct{ m map[string]string }

func (t *Interner) intern(b []byte) string {
	if t == nil || len(b) > maxInternedLen {
		return string(b)
	}
	if s, ok := t.m[string(b)]; ok { // the compiler does not allocate for this lookup
		return s
	}
	if t.m == nil || len(t.m) >= maxInterned {
		t.m = make(map[string]string)
	}
	s := string(b)
	t.m[s] = s
	return s
}
