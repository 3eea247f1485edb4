package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/bbolt"
)

// The format of bbolt's pages (version 2): a head of id, flags, count and overflow, then as many elements of 16 bytes, whose
// keys and values are at an offset from the element.
const (
	pageHead    = 16
	pageElement = 16
	branchPage  = 1
	leafPage    = 2

	bucketFlag = 1  // set on a leaf element whose value is a bucket
	bucketHead = 16 // its root, or 0 and then a leaf of its own; and its sequence
)

// boltPages visits the pages of a database that are in use, and finds the damage that bbolt would panic on.
type boltPages struct {
	file  *os.File
	size  int    // the page size in bytes
	seen  []bool // by page id
	pages [][]byte
}

// checkPages verifies the pages that the transaction reaches.
func checkPages(path string, tx *bbolt.Tx) (err error) {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	size := tx.DB().Info().PageSize
	p := &boltPages{file: file, size: size, seen: make([]bool, min(tx.Size(), info.Size())/int64(size))}
	_, err = p.check(uint64(tx.Cursor().Bucket().Root()), 0, nil, nil)
	return err
}

// read reads a page with its overflow. The result is valid until another page of that depth is read.
func (p *boltPages) read(id uint64, depth int) ([]byte, error) {
	if id < 2 || id >= uint64(len(p.seen)) {
		return nil, fmt.Errorf("page %d is outside the file's %d pages", id, len(p.seen))
	}
	if len(p.pages) == depth {
		p.pages = append(p.pages, make([]byte, p.size))
	}
	page := p.pages[depth][:p.size]
	if _, err := p.file.ReadAt(page, int64(id)*int64(p.size)); err != nil {
		return nil, err
	}
	if own := binary.NativeEndian.Uint64(page); own != id {
		return nil, fmt.Errorf("page %d says that it is page %d", id, own)
	}
	all := 1 + uint64(binary.NativeEndian.Uint32(page[12:]))
	if all > uint64(len(p.seen))-id {
		return nil, fmt.Errorf("page %d does not end before page %d", id, len(p.seen))
	}
	for i := range all {
		if p.seen[id+i] {
			return nil, fmt.Errorf("page %d is referenced twice", id+i)
		}
		p.seen[id+i] = true
	}
	if all > 1 {
		page = append(page, make([]byte, int(all-1)*p.size)...)
		p.pages[depth] = page
		if _, err := p.file.ReadAt(page[p.size:], int64(id+1)*int64(p.size)); err != nil {
			return nil, err
		}
	}
	return page, nil
}

// check verifies a page and its subtree. All keys must be at least least and less than beyond; nil is no bound. It returns the last key,
// which is valid until the next page is read.
func (p *boltPages) check(id uint64, depth int, least, beyond []byte) (last []byte, err error) {
	page, err := p.read(id, depth)
	if err != nil {
		return nil, err
	}
	flags := binary.NativeEndian.Uint16(page[8:])
	if flags != branchPage && flags != leafPage {
		return nil, fmt.Errorf("page %d is of the kind %#x", id, flags)
	}
	last = least
	count := pageCount(page)
	for i := range count {
		e, err := elementOf(page, i, flags == leafPage)
		if err != nil {
			return nil, fmt.Errorf("page %d: %w", id, err)
		}
		order := bytes.Compare(last, e.key)
		if order > 0 || order == 0 && i > 0 || beyond != nil && bytes.Compare(e.key, beyond) >= 0 {
			return nil, fmt.Errorf("page %d: key %d is out of order", id, i)
		}
		last = e.key
		switch {
		case flags == branchPage:
			next := beyond
			if i+1 < count {
				n, err := elementOf(page, i+1, false)
				if err != nil {
					return nil, fmt.Errorf("page %d: %w", id, err)
				}
				next = n.key
			}
			last, err = p.check(e.child, depth+1, e.key, next)
		case e.bucket:
			err = p.checkBucket(e.value, depth+1)
		}
		if err != nil {
			return nil, err
		}
	}
	return last, nil
}

// checkBucket checks the pages of a bucket, or the one that is in its value.
func (p *boltPages) checkBucket(value []byte, depth int) error {
	if len(value) < bucketHead {
		return errors.New("a bucket is cut short")
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		_, err := p.check(root, depth, nil, nil)
		return err
	}
	page := value[bucketHead:]
	if len(page) < pageHead || binary.NativeEndian.Uint16(page[8:]) != leafPage {
		return errors.New("a bucket has no page")
	}
	for i := range pageCount(page) {
		if _, err := elementOf(page, i, true); err != nil {
			return err
		}
	}
	return nil
}

func pageCount(page []byte) int { return int(binary.NativeEndian.Uint16(page[10:])) }

// boltElement is a child of a branch page, or a key and value of a leaf.
type boltElement struct {
	key, value []byte
	child      uint64
	bucket     bool
}

func elementOf(page []byte, i int, leaf bool) (e boltElement, err error) {
	at := pageHead + i*pageElement
	if at+pageElement > len(page) {
		return e, fmt.Errorf("element %d is beyond its end", i)
	}
	head := page[at:]
	offset, keySize, valueSize := head, head[4:], []byte(nil)
	if leaf {
		e.bucket = binary.NativeEndian.Uint32(head)&bucketFlag != 0
		offset, keySize, valueSize = head[4:], head[8:], head[12:]
	} else {
		e.child = binary.NativeEndian.Uint64(head[8:])
	}
	from := uint64(at) + uint64(binary.NativeEndian.Uint32(offset))
	to := from + uint64(binary.NativeEndian.Uint32(keySize))
	end := to
	if leaf {
		end += uint64(binary.NativeEndian.Uint32(valueSize))
	}
	if end > uint64(len(page)) {
		return e, fmt.Errorf("element %d goes beyond its end", i)
	}
	e.key, e.value = page[from:to], page[to:end]
	if leaf && len(e.key) == 0 {
		return e, fmt.Errorf("key %d is empty", i)
	}
	return e, nil
}
