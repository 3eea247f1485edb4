package krframe

import (
	"encoding/base64"
	"errors"
	"strings"
)

// text is base64url without padding. Strict rejects non-zero trailing bits, so that a frame has only one text form.
var text = base64.RawURLEncoding.Strict()

// AppendMetadata appends the text form of f to dst. A client that cannot set tagged fields sends it as the metadata string of a
// commit. It panics as [AppendCommit] does.
func AppendMetadata(dst []byte, f *Commit) []byte {
	return text.AppendEncode(append(dst, MetadataPrefix...), AppendCommit(nil, f))
}

// ParseMetadata reads the metadata string of a commit. It returns false, and no error, if s does not begin with
// [MetadataPrefix]: then s is the client's own. Otherwise s is the text form of a Commit frame, or the error says why not; it
// wraps [ErrFrame] as that of [ParseCommit] does, and tells bytes of the frame, or characters of s.
func ParseMetadata(s string) (f *Commit, isFrame bool, err error) {
	if !strings.HasPrefix(s, MetadataPrefix) {
		return nil, false, nil
	}
	b, err := decodeText(s)
	if err != nil {
		return nil, true, err
	}
	f, err = ParseCommit(b)
	return f, true, err
}

// decodeText returns the frame in s, which begins with MetadataPrefix.
func decodeText(s string) ([]byte, error) {
	body := s[len(MetadataPrefix):]
	// The decoder skips line ends.
	if i := strings.IndexAny(body, "\r\n"); i >= 0 {
		return nil, errText(i)
	}
	b, err := text.DecodeString(body)
	if err != nil {
		at, i := len(body), base64.CorruptInputError(0)
		if errors.As(err, &i) {
			at = int(i)
		}
		return nil, errText(at)
	}
	return b, nil
}
