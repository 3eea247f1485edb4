package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

const (
	magic      = "CDLOG\x00\x00\x01" // the last byte is the format's version
	nameFormat = "%016x.log"
	draft      = ".new" // ends the name of a file or directory until it is complete

	// zeroPiece is how many zeros are synced at a time. An append may wait for that much at the disk.
	zeroPiece = 256 << 10
)

// segment is one file of the log. Its size never changes.
type segment struct {
	file   *os.File
	number uint64 // from 1, without gaps
	size   int
	salt   uint32
}

func segmentPath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf(nameFormat, number))
}

func (s *segment) head() []byte {
	b := binary.BigEndian.AppendUint64([]byte(magic), s.number)
	b = binary.BigEndian.AppendUint64(b, uint64(s.size))
	b = binary.BigEndian.AppendUint32(b, s.salt)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// createSegment makes a blank segment durable. It replaces one of the same number.
func (o *Options) createSegment(dir string, number uint64, size int) (*segment, error) {
	s, path := &segment{number: number, size: size, salt: rand.Uint32()}, segmentPath(dir, number)
	f, err := os.OpenFile(path+draft, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return nil, err
	}
	if _, err = f.Write(s.head()); err == nil {
		err = o.erase(f, headSize, size)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(path+draft))
	}
	if err := o.publish(path); err != nil {
		return nil, err
	}
	s.file, err = os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return s, nil
}

var zeros [zeroPiece]byte

// erase writes and syncs zeros from one offset up to another.
func (o *Options) erase(f *os.File, from, to int) error {
	for from < to {
		n := min(to-from, zeroPiece-from%zeroPiece)
		if err := o.writeSynced(f, zeros[:n], from); err != nil {
			return err
		}
		from += n
	}
	return nil
}

func (o *Options) writeSynced(f *os.File, b []byte, offset int) error {
	if _, err := f.WriteAt(b, int64(offset)); err != nil {
		return err
	}
	return o.Sync(f)
}

// publish gives a complete draft its name.
func (o *Options) publish(path string) error {
	if err := os.Rename(path+draft, path); err != nil {
		return err
	}
	return o.syncDir(filepath.Dir(path))
}

func (o *Options) syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(o.Sync(d), d.Close())
}

// read checks the head of an opened segment, takes size and salt from it, and returns all bytes, in buf if that is large enough.
func (s *segment) read(buf []byte) ([]byte, error) {
	info, err := s.file.Stat()
	if err != nil {
		return nil, err
	}
	s.size = int(info.Size())
	if s.size < headSize || s.size > 2*maxFrame {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrDamaged, s.file.Name(), s.size)
	}
	data := slices.Grow(buf[:0], s.size)[:s.size]
	if _, err := s.file.ReadAt(data, 0); err != nil {
		return nil, err
	}
	if size := binary.BigEndian.Uint64(data[16:]); size != uint64(s.size) {
		return nil, fmt.Errorf("%w: %s has %d bytes, and its head says %d", ErrDamaged, s.file.Name(), s.size, size)
	}
	s.salt = binary.BigEndian.Uint32(data[24:])
	if !slices.Equal(s.head(), data[:headSize]) {
		return nil, fmt.Errorf("%w: the head of %s does not match its checksum or the file's name", ErrDamaged, s.file.Name())
	}
	return data, nil
}

// listSegments returns the numbers of the segments in a directory, ascending.
func listSegments(dir string) (numbers []uint64, err error) {
	found, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range found {
		var n uint64
		if _, err := fmt.Sscanf(e.Name(), nameFormat, &n); err != nil || e.Name() != fmt.Sprintf(nameFormat, n) {
			continue
		}
		if len(numbers) > 0 && n != numbers[len(numbers)-1]+1 {
			return nil, missing(dir, n-1)
		}
		numbers = append(numbers, n)
	}
	if len(numbers) == 0 {
		return nil, fmt.Errorf("%w: %s has no segment", ErrDamaged, dir)
	}
	return numbers, nil
}

func missing(dir string, number uint64) error {
	return fmt.Errorf("%w: %s is missing", ErrDamaged, segmentPath(dir, number))
}
