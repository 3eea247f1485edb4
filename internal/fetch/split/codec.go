package split

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// codec is how the records of a batch are compressed, as its attributes say it.
type codec int16

const (
	codecNone codec = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

// Codecs is a set of compression codecs.
type Codecs uint8

// The codecs of Kafka.
const (
	Gzip   Codecs = 1 << codecGzip
	Snappy Codecs = 1 << codecSnappy
	LZ4    Codecs = 1 << codecLZ4
	Zstd   Codecs = 1 << codecZstd
)

func (c codec) String() string {
	if names := [...]string{"nothing", "gzip", "snappy", "lz4", "zstd"}; int(c) < len(names) {
		return names[c]
	}
	return "codec " + strconv.Itoa(int(c))
}

var errUnknownCodec = errors.New("there is no such codec")

var errNoSpace = errors.New("the records do not fit into the buffer")

// zstdSlack is the end of a large buffer that is kept free. The decoder checks its limit after each block, and would copy the whole
// buffer to the heap for a block that does not fit.
const zstdSlack = 256 << 10

// decoder holds the state that decompression reuses. The zero value is ready.
type decoder struct {
	source bytes.Reader
	gzip   gzip.Reader
	zstd   *zstd.Decoder
}

// decompress appends the records that src holds to dst, within its capacity, or returns errNoSpace. A codec's own checksums are skipped
// where possible: the batch has one over the same bytes.
func (d *decoder) decompress(dst, src []byte, with codec) ([]byte, error) {
	switch with {
	case codecGzip:
		return d.gunzip(dst, src)
	case codecSnappy:
		return unsnappy(dst, src)
	case codecLZ4:
		return unlz4(dst, src)
	case codecZstd:
		return d.unzstd(dst, src)
	case codecNone:
	}
	return dst, errUnknownCodec
}

func (d *decoder) unzstd(dst, src []byte) (out []byte, err error) {
	reader := d.zstd
	limit := MaxBatchBytes
	large := cap(dst) > ScratchBytes
	if large {
		limit = cap(dst) - zstdSlack
	}
	if reader == nil || large {
		reader, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(uint64(limit)),
			zstd.WithDecodeAllCapLimit(true), zstd.IgnoreChecksum(true))
		if err != nil {
			return dst, err
		}
		if !large {
			d.zstd = reader
		}
	}
	out, err = reader.DecodeAll(src, dst)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) ||
		err != nil && len(out) > cap(dst)-zstdSlack { // a block that does not fit may be reported as damaged
		return dst, errNoSpace
	}
	return out, err
}

func (d *decoder) gunzip(dst, src []byte) ([]byte, error) {
	d.source.Reset(src)
	defer d.source.Reset(nil) // the caller's memory is not kept
	if err := d.gzip.Reset(&d.source); err != nil {
		return dst, err
	}
	for len(dst) < cap(dst) {
		d.gzip.Multistream(false)
		n, err := d.gzip.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		switch {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return dst, err
		case d.gzip.Reset(&d.source) != nil: // as in Java, whatever follows a member and begins no other is ignored
			return dst, nil
		}
	}
	return dst, errNoSpace
}

// compressor holds the state that compression reuses. The zero value is ready.
type compressor struct {
	gzip    *gzip.Writer
	gzipOut bytes.Buffer
	lz4     *lz4Encoder
	zstd    *zstd.Encoder
}

// compress appends the records to dst, compressed at the level that costs least, and reports whether that has made them smaller.
// If a codec fails, the records are sent uncompressed.
func (c *compressor) compress(dst, records []byte, with codec) (out []byte, smaller bool) {
	var err error
	switch with {
	case codecGzip:
		out, err = c.appendGzip(dst, records)
	case codecSnappy:
		out = slices.Grow(dst, s2.MaxEncodedLen(len(records)))
		out = out[:len(dst)+len(s2.EncodeSnappy(out[len(dst):cap(out)], records))]
	case codecLZ4:
		out = c.appendLZ4(dst, records)
	case codecZstd:
		out, err = c.appendZstd(dst, records)
	case codecNone:
		return dst, false
	}
	return out, err == nil && len(out)-len(dst) < len(records)
}

func (c *compressor) appendGzip(dst, records []byte) (out []byte, err error) {
	if c.gzip == nil {
		c.gzip, err = gzip.NewWriterLevel(nil, gzip.BestSpeed)
		if err != nil {
			return dst, err
		}
	}
	c.gzipOut = *bytes.NewBuffer(dst)
	defer func() { c.gzipOut = bytes.Buffer{} }()
	c.gzip.Reset(&c.gzipOut)
	if _, err := c.gzip.Write(records); err != nil {
		return dst, err
	}
	err = c.gzip.Close()
	return c.gzipOut.Bytes(), err
}

func (c *compressor) appendZstd(dst, records []byte) (out []byte, err error) {
	if c.zstd == nil {
		c.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithWindowSize(128<<10), zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true))
		if err != nil {
			return dst, err
		}
	}
	return c.zstd.EncodeAll(records, dst), nil
}

// xerialMagic begins the framing of snappy-java, which Kafka's Java clients write: 8 bytes of versions follow, and then blocks, each after
// its length. Other clients write one block without a frame.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeader = 16

func unsnappy(dst, src []byte) ([]byte, error) {
	if !bytes.HasPrefix(src, xerialMagic) {
		return unsnappyBlock(dst, src)
	}
	for len(src) > 0 {
		if bytes.HasPrefix(src, xerialMagic) { // snappy-java reads streams one after another as one
			if len(src) < xerialHeader {
				return dst, io.ErrUnexpectedEOF
			}
			src = src[xerialHeader:]
			continue
		}
		if len(src) < 4 || uint64(binary.BigEndian.Uint32(src)) > uint64(len(src)-4) {
			return dst, io.ErrUnexpectedEOF
		}
		end := 4 + int(binary.BigEndian.Uint32(src))
		var err error
		if dst, err = unsnappyBlock(dst, src[4:end]); err != nil {
			return dst, err
		}
		src = src[end:]
	}
	return dst, nil
}

func unsnappyBlock(dst, src []byte) ([]byte, error) {
	// An element of three bytes makes at most 64.
	const most = 22
	n, err := s2.DecodedLen(src)
	switch {
	case err != nil:
		return dst, err
	case n > most*len(src):
		return dst, fmt.Errorf("a snappy block of %d bytes claims to hold %d", len(src), n)
	case n > cap(dst)-len(dst):
		return dst, errNoSpace
	}
	if _, err := s2.Decode(dst[len(dst):len(dst)+n], src); err != nil {
		return dst, err
	}
	return dst[:len(dst)+n], nil
}
