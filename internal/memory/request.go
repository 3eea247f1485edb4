package memory

import "fmt"

// ordinaryRequest is the size up to which a request gets a file however much the others take. There is one for each connection at most.
const ordinaryRequest = 1 << 20

// Request is a temporary file with the beginning of a request that is still arriving. It has one user at a time.
type Request struct {
	budget *Budget
	whole  int        // the size that the client has named
	file   *spillFile // nil: it could not be created
	length int64
}

// SpillRequest returns an empty file for a request of a size. It takes space only for the bytes that arrive.
func (b *Budget) SpillRequest(size int) *Request {
	return &Request{budget: b, whole: size, file: b.open(0, int64(size), nil)}
}

// Append adds bytes to the file, and reports whether it could. Huge requests leave half of the files' space to responses.
func (r *Request) Append(p []byte) bool {
	if r.file == nil {
		return false
	}
	b, n := r.budget, int64(len(p))
	err := errSpillFull
	if r.whole <= ordinaryRequest || (b.spilled.Load()+n)/(spillFactor/2) <= b.cfg.Bytes {
		b.spilled.Add(n)
		r.file.size += n
		_, err = r.file.Write(p)
	}
	if err != nil {
		b.spillFailed(err)
		return false
	}
	r.length += n
	return true
}

// Load returns the bytes that were appended, with capacity for the whole request.
func (r *Request) Load() ([]byte, error) {
	data := make([]byte, r.length, r.whole)
	if r.length == 0 {
		return data, nil
	}
	if _, err := r.file.ReadAt(data, 0); err != nil {
		return nil, fmt.Errorf("cannot read a request from its temporary file: %w", err)
	}
	return data, nil
}

// Close frees the file. r may be nil.
func (r *Request) Close() {
	if r != nil {
		r.file.discard()
		r.file = nil
	}
}
