package seglog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Options say how a log is opened.
type Options struct {
	ReadOnly bool                 // neither create nor repair
	Sync     func(*os.File) error // syncs a file or directory; nil: [Sync]

	minSegment, maxSegment int  // bytes
	inline                 bool // tests: no segment is prepared in the background
}

// Each segment is twice as large as the one before, within these bounds, unless a frame needs more.
const (
	minSegment = 256 << 10
	maxSegment = 8 << 20
)

// Open opens the log in a directory, or creates the directory. It verifies every frame and drops a torn last one. The error is
// [ErrDamaged] only for invalid or missing files, never for an error of the system; a damaged log is left unchanged.
func Open(dir string, o Options) (*Log, error) {
	o.minSegment, o.maxSegment = cmp.Or(o.minSegment, minSegment), cmp.Or(o.maxSegment, maxSegment)
	if o.Sync == nil {
		o.Sync = Sync
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && !o.ReadOnly {
		if err := o.create(dir); err != nil {
			return nil, err
		}
	}
	r := replay{Log: &Log{dir: dir, options: o}}
	err := r.run()
	if err == nil && !o.ReadOnly {
		err = r.repair()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r.Log, nil
}

// create makes the directory appear together with its first segment, so that an empty directory means damage.
func (o *Options) create(dir string) error {
	if err := os.MkdirAll(dir+draft, 0o750); err != nil {
		return err
	}
	s, err := o.createSegment(dir+draft, 1, o.minSegment)
	if err != nil {
		return err
	}
	if err := s.file.Close(); err != nil {
		return err
	}
	return o.publish(dir)
}

// replay rebuilds a log from its files.
type replay struct {
	*Log
	first     uint64   // of the last change
	lastFrame location // without a segment: there is none
	data      []byte   // the bytes of the current segment
}

func (r *replay) run() error {
	numbers, err := listSegments(r.dir)
	if err != nil {
		return err
	}
	sealed := true
	for _, number := range numbers {
		s, err := r.open(number)
		if err != nil {
			return err
		}
		if sealed {
			r.segments = append(r.segments, s)
			sealed, err = r.frames(s)
		} else {
			err = r.skipSpare(s)
		}
		if err != nil {
			return err
		}
	}
	switch {
	case sealed:
		return missing(r.dir, r.active().number+1)
	case r.index.start != r.first, r.lastFrame.segment == nil && numbers[0] != 1:
		return missing(r.dir, numbers[0]-1)
	}
	return nil
}

func (r *replay) open(number uint64) (s *segment, err error) {
	flag := os.O_RDWR
	if r.options.ReadOnly {
		flag = os.O_RDONLY
	}
	s = &segment{number: number}
	s.file, err = os.OpenFile(segmentPath(r.dir, number), flag, 0)
	if err != nil {
		return nil, err
	}
	r.data, err = s.read(r.data)
	if err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	return s, nil
}

// skipSpare closes a segment that no seal leads to. It was prepared ahead, and so has to be blank.
func (r *replay) skipSpare(s *segment) error {
	if err := s.file.Close(); err != nil || blank(r.data[headSize:]) {
		return err
	}
	return r.damaged(errors.New("the segment ends there, but the next one is in use"))
}

// frames applies the frames of the active segment.
func (r *replay) frames(s *segment) (sealed bool, err error) {
	for r.offset = headSize; ; {
		f, err := decodeFrame(r.data, s.salt, r.offset)
		if errors.Is(err, errUnwritten) {
			return false, r.measureTorn(s)
		}
		if err != nil {
			return false, r.damaged(err)
		}
		r.lastFrame = location{s, uint32(r.offset), uint32(f.size())}
		if f.kind == kindSeal {
			return true, nil
		}
		r.index.apply(&f, s, r.offset)
		r.first, r.offset = f.first, r.offset+f.size()
	}
}

// measureTorn examines the bytes after the last whole frame. A frame is synced before the next one is written, so only the last can be torn.
func (r *replay) measureTorn(s *segment) error {
	if blank(r.data[r.offset:]) {
		return nil
	}
	r.torn = len(bytes.TrimRight(r.data[r.offset:], "\x00"))
	for at := r.offset + headSize; at < r.offset+r.torn; at += headSize {
		if hasHead(r.data, s.salt, at) {
			return r.damaged(fmt.Errorf("%w, and another frame follows at byte %d", errUnwritten, at))
		}
	}
	return nil
}

func (r *replay) damaged(why error) error {
	return fmt.Errorf("%w: %s at byte %d: %w", ErrDamaged, r.active().file.Name(), r.offset, why)
}

// repair makes the replayed log durable. The last frame may be only in the page cache: the process was killed before its sync,
// or the sync failed, after which Linux takes the pages for clean. So the frame is written again.
func (r *replay) repair() error {
	if at := r.lastFrame; at.segment != nil {
		b, err := at.read()
		if err != nil {
			return err
		}
		if err := r.options.writeSynced(at.segment.file, b, int(at.offset)); err != nil {
			return err
		}
	}
	r.unerased = r.torn
	return r.options.syncDir(r.dir)
}
