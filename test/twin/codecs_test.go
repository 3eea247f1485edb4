package twin

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"
)

// codec compresses the records of a batch. It is for one goroutine. kgo's pooled compressors would carry channels from one synctest
// bubble into the next, and under the race detector they allocate megabytes for each batch.
type codec struct {
	compress   func([]byte) []byte
	decompress func([]byte) ([]byte, error)
}

const codecGzip = 1

// codecs is indexed by the number in a batch's attributes.
var codecs = []codec{
	{func(b []byte) []byte { return b }, func(b []byte) ([]byte, error) { return b, nil }},
	gzipCodec(), snappyCodec(), lz4Codec(), zstdCodec(),
}

// streamed returns the compress function of a stream format.
func streamed[W interface {
	io.WriteCloser
	Reset(io.Writer)
}](w W) func([]byte) []byte {
	return func(b []byte) []byte {
		var out bytes.Buffer
		w.Reset(&out)
		w.Write(b)
		w.Close()
		return out.Bytes()
	}
}

func gzipCodec() codec {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	var r gzip.Reader
	return codec{streamed(w), func(b []byte) ([]byte, error) {
		if err := r.Reset(bytes.NewReader(b)); err != nil {
			return nil, err
		}
		return io.ReadAll(&r)
	}}
}

func snappyCodec() codec {
	d := kgo.DefaultDecompressor() // it also reads the framing that brokers write
	return codec{
		func(b []byte) []byte { return s2.EncodeSnappy(nil, b) },
		func(b []byte) ([]byte, error) { return d.Decompress(b, kgo.CodecSnappy) },
	}
}

func lz4Codec() codec {
	w, r := lz4.NewWriter(nil), lz4.NewReader(nil)
	w.Apply(lz4.BlockSizeOption(lz4.Block64Kb))
	return codec{streamed(w), func(b []byte) ([]byte, error) {
		r.Reset(bytes.NewReader(b))
		return io.ReadAll(r)
	}}
}

func zstdCodec() codec {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	e.EncodeAll([]byte{0}, nil) // makes its channel now, outside any bubble
	d, _ := zstd.NewReader(nil)
	return codec{
		func(b []byte) []byte { return e.EncodeAll(b, nil) },
		func(b []byte) ([]byte, error) { return d.DecodeAll(b, nil) },
	}
}
