// Package keyform recognises the different bytes that common serdes write for one key, and the hashes by which common clients place it.
package keyform

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strconv"
)

// schemaHeader is the length of the zero byte and the schema's id, with which the serializers of a schema registry begin.
const schemaHeader = 5

// Normal returns the same bytes for the spellings that common serdes have for one key. certain says that the key is a JSON object or
// array, whose layout means nothing. Other differences, such as that of case, may well tell two keys apart.
func Normal(key []byte) (form []byte, certain bool) {
	switch {
	case len(key) == 4 && key[0] == 0:
		return strconv.AppendUint(nil, uint64(binary.BigEndian.Uint32(key)), 10), false
	case len(key) == 8 && binary.BigEndian.Uint32(key) == 0:
		return strconv.AppendUint(nil, binary.BigEndian.Uint64(key), 10), false
	case len(key) > schemaHeader && key[0] == 0 && key[1] == 0 && binary.BigEndian.Uint32(key[1:]) != 0 && len(key) != 8:
		key = key[schemaHeader:]
		if key[0] != '{' {
			return key, false
		}
	}
	text := bytes.TrimSpace(key)
	switch {
	case len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text):
		text, certain = normalJSON(text), true
	case slices.ContainsFunc(text, func(b byte) bool { return b < ' ' || b > '~' }):
		return key, false
	default:
		text = bytes.TrimLeft(bytes.ToLower(text), "0")
	}
	if len(text) == 0 && len(key) > 0 {
		return []byte("0"), false
	}
	return bytes.Trim(text, `"`), certain
}

// normalJSON sorts the fields of valid JSON, and removes white space, the envelope of Kafka Connect, and an object around a lone id.
func normalJSON(text []byte) []byte {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	_ = decoder.Decode(&value)
	if fields, _ := value.(map[string]any); len(fields) == 2 && fields["schema"] != nil && fields["payload"] != nil {
		value = fields["payload"]
	}
	if fields, _ := value.(map[string]any); len(fields) == 1 && fields["id"] != nil {
		value = fields["id"]
	}
	normal, _ := json.Marshal(value)
	return normal
}
