// Package codec holds the encoding that all records share (docs/internals/format.md). A record is
//
//	format byte | kind byte | fields
//
// Numbers are varints as encoding/binary has them: uvarint for counts, lengths and sequence numbers, zigzag varint for
// the rest. A string or a byte string is its length and its bytes; a nullable string is its length plus one, 0 being
// null. Nothing follows the last field.
//
// A change of a layout is a new format byte. Decoders keep the old ones, and testdata/records keeps golden bytes of each.
package codec
