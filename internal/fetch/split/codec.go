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
	"github.com/pierrec/lz4/v4"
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

// maxRecords is how many bytes of records a batch may decompress to. Producers bound a batch by what it has uncompressed, a megabyte
// if they are not told otherwise; this leaves room for those that are, and keeps a few hostile bytes from taking all memory.
const maxRecords = 256 << 20

var errUnknownCodec = errors.New("there is no such codec")

var errTooLarge = errors.New("they decompress to more than a batch may hold")

// codecs holds the state that compression and decompression reuse. What a batch needs first is made when it comes.
type codecs struct {
	most       int // bytes that a batch may decompress to: maxRecords, or less in tests
	source     bytes.Reader
	gzipReader gzip.Reader
	gzipWriter *gzip.Writer
	gzipOut    bytes.Buffer
	lz4Writer  *lz4.Compressor
	zstdReader *zstd.Decoder
	zstdWriter *zstd.Encoder
}

// decompress appends the records that src holds to dst. Where a codec has checksums of its own that can be left alone, they are: the
// batch has one over the same bytes.
func (c *codecs) decompress(dst, src []byte, with codec) ([]byte, error) {
	switch with {
	case codecNone:
		return append(dst, src...), nil
	case codecGzip:
		return c.gunzip(dst, src)
	case codecSnappy:
		return c.unsnappy(dst, src)
	case codecLZ4:
		return c.unlz4(dst, src)
	case codecZstd:
		if c.zstdReader == nil {
			var err error
			c.zstdReader, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(uint64(c.most)), zstd.IgnoreChecksum(true))
			if err != nil {
				return dst, err
			}
		}
		records, err := c.zstdReader.DecodeAll(src, dst)
		if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
			err = errTooLarge
		}
		return records, err
	default:
		return dst, errUnknownCodec
	}
}

func (c *codecs) gunzip(dst, src []byte) ([]byte, error) {
	c.source.Reset(src)
	defer c.source.Reset(nil) // the caller's memory is not kept
	if err := c.gzipReader.Reset(&c.source); err != nil {
		return dst, err
	}
	for {
		dst = slices.Grow(dst, 512)
		n, err := c.gzipReader.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		switch {
		case len(dst) > c.most:
			return dst, errTooLarge
		case errors.Is(err, io.EOF):
			return dst, nil
		case err != nil:
			return dst, err
		}
	}
}

// compress appends the records to dst, compressed with the given codec at the level that costs least.
func (c *codecs) compress(dst, records []byte, with codec) ([]byte, error) {
	switch with {
	case codecNone:
		return append(dst, records...), nil
	case codecGzip:
		if c.gzipWriter == nil {
			var err error
			if c.gzipWriter, err = gzip.NewWriterLevel(nil, gzip.BestSpeed); err != nil {
				return dst, err
			}
		}
		c.gzipOut = *bytes.NewBuffer(dst)
		c.gzipWriter.Reset(&c.gzipOut)
		if _, err := c.gzipWriter.Write(records); err != nil {
			return dst, err
		}
		err := c.gzipWriter.Close()
		return c.gzipOut.Bytes(), err
	case codecSnappy:
		dst = slices.Grow(dst, s2.MaxEncodedLen(len(records)))
		block := s2.EncodeSnappy(dst[len(dst):cap(dst)], records)
		return dst[:len(dst)+len(block)], nil
	case codecLZ4:
		return c.lz4(dst, records)
	case codecZstd:
		if c.zstdWriter == nil {
			var err error
			c.zstdWriter, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
				zstd.WithWindowSize(128<<10), zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true))
			if err != nil {
				return dst, err
			}
		}
		return c.zstdWriter.EncodeAll(records, dst), nil
	default:
		return dst, errUnknownCodec
	}
}

// xerialMagic begins the framing of snappy-java, which Kafka's Java clients write: 8 bytes of versions follow, and then blocks, each after
// its length. Other clients write one block without a frame.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeader = 16

func (c *codecs) unsnappy(dst, src []byte) ([]byte, error) {
	if !bytes.HasPrefix(src, xerialMagic) {
		return c.unsnappyBlock(dst, src)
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
		if dst, err = c.unsnappyBlock(dst, src[4:end]); err != nil {
			return dst, err
		}
		src = src[end:]
	}
	return dst, nil
}

func (c *codecs) unsnappyBlock(dst, src []byte) ([]byte, error) {
	// An element of three bytes makes at most 64.
	const most = 22
	n, err := s2.DecodedLen(src)
	switch {
	case err != nil:
		return dst, err
	case n > c.most-len(dst):
		return dst, errTooLarge
	case n > most*len(src):
		return dst, fmt.Errorf("a snappy block of %d bytes claims to hold %d", len(src), n)
	}
	dst = slices.Grow(dst, n)
	if _, err := s2.Decode(dst[len(dst):len(dst)+n], src); err != nil {
		return dst, err
	}
	return dst[:len(dst)+n], nil
}
