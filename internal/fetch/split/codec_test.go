package split

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
	"github.com/stretchr/testify/require"
)

// TestDecompressionIsBounded: the size that a batch claims is not believed, and its real size has a bound.
func TestDecompressionIsBounded(t *testing.T) {
	// A zstd frame without checksum, of blocks that each repeat a byte 128 KiB times.
	bomb := []byte{0x28, 0xB5, 0x2F, 0xFD, 0x00, 0x48}
	for range 9 {
		bomb = append(bomb, 2, 0, 0x10, 'x')
	}
	bombOf := func(p packer) []byte { return p.pack(make([]byte, 1<<20+1)) }
	claim := binary.AppendUvarint(nil, 1<<31)
	for _, tt := range []struct {
		name string
		with codec
		data []byte
		says string
	}{
		{"gzip", codecGzip, bombOf(packers[1]), "do not fit"},
		{"lz4", codecLZ4, bombOf(packers[5]), "do not fit"},
		{"snappy of Java", codecSnappy, bombOf(packers[3]), "do not fit"},
		{"zstd", codecZstd, bomb, "do not fit"},
		{"zstd that claims a size", codecZstd, []byte{0x28, 0xB5, 0x2F, 0xFD, 0xE0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0}, "do not fit"},
		{"snappy that claims a size", codecSnappy, append(claim, 0, 'x'), "claims to hold"},
		{"snappy that claims less", codecSnappy, append(binary.AppendUvarint(nil, 1000), 0, 'x'), "claims to hold 1000"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var c decoder
			_, err := c.decompress(make([]byte, 0, 1<<20), tt.data, tt.with)
			require.ErrorContains(t, err, tt.says)
		})
	}
}

// TestLinkedLZ4Blocks reads a frame whose second block repeats what the first has, as some C programs write them.
func TestLinkedLZ4Blocks(t *testing.T) {
	frame := []byte{0x04, 0x22, 0x4D, 0x18, 0x40, 0x40, 0xC0}
	frame = append(binary.LittleEndian.AppendUint32(frame, lz4Uncompressed|12), "abcdefghijkl"...)
	block := append([]byte{0x04, 12, 0}, append([]byte{0x50}, "12345"...)...) // 8 bytes from 12 before, then 5 of its own
	frame = append(binary.LittleEndian.AppendUint32(frame, uint32(len(block))), block...)
	frame = append(frame, 0, 0, 0, 0)
	var c decoder
	got, err := c.decompress(append(make([]byte, 0, 100), "before"...), frame, codecLZ4)
	require.NoError(t, err)
	require.Equal(t, "beforeabcdefghijklabcdefgh12345", string(got))
	for n := range frame {
		_, err := c.decompress(make([]byte, 0, 1<<20), frame[:n], codecLZ4)
		require.Error(t, err)
	}
}

// TestSnappyStreamsOneAfterAnother: snappy-java reads them as one.
func TestSnappyStreamsOneAfterAnother(t *testing.T) {
	var c decoder
	two := append(xerial.Encode(nil, []byte("one")), xerial.Encode(nil, []byte("two"))...)
	got, err := c.decompress(make([]byte, 0, 1<<20), two, codecSnappy)
	require.NoError(t, err)
	require.Equal(t, "onetwo", string(got))
	_, err = c.decompress(make([]byte, 0, 1<<20), two[:len(two)-1], codecSnappy)
	require.Error(t, err)
}

// TestCompressedAgain also has incompressible bytes, and more than one block.
func TestCompressedAgain(t *testing.T) {
	var c decoder
	for _, data := range [][]byte{nil, []byte("x"), bytes.Repeat([]byte(words), 3000), append([]byte("0123456789abcdef"), lz4Header...)} {
		for with := codecGzip; with <= codecZstd; with++ {
			packed, smaller := new(compressor).compress([]byte("before"), data, with)
			require.Equal(t, len(data) > 100, smaller)
			require.Equal(t, "before", string(packed[:6]))
			got, err := c.decompress(make([]byte, 0, 1<<20), packed[6:], with)
			require.NoError(t, err)
			require.True(t, bytes.Equal(data, got), "codec %d", with)
		}
	}
}

// TestBytesBehindAGzipStream: a broker stores such a batch, since Java's decoder ignores them.
func TestBytesBehindAGzipStream(t *testing.T) {
	var c decoder
	one, two := packers[1].pack([]byte("one")), packers[1].pack([]byte("two"))
	for _, padding := range [][]byte{nil, {0}, make([]byte, 32), []byte("some text after the stream"), two[:2], two[:9]} {
		got, err := c.decompress(make([]byte, 0, 100), slices.Concat(one, two, padding), codecGzip)
		require.NoError(t, err)
		require.Equal(t, "onetwo", string(got))
	}
	for _, damaged := range [][]byte{make([]byte, 32), slices.Concat(one, two[:len(two)-1])} {
		_, err := c.decompress(make([]byte, 0, 100), damaged, codecGzip)
		require.Error(t, err)
	}
}
