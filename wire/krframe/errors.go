package krframe

import (
	"errors"
	"fmt"
)

// ErrFrame is wrapped by every parsing error. The text names the problem and its byte offset in the frame.
var ErrFrame = errors.New("not a well-formed key-range frame")

// ErrHashID says that a frame names another hash than this package's: two workers that cut the slots by different hashes
// would disagree on who owns a key. It comes wrapped together with ErrFrame.
var ErrHashID = errors.New("its hash is not known here")

func errAt(at int, format string, args ...any) error {
	return fmt.Errorf("%w: byte %d: %s", ErrFrame, at, fmt.Sprintf(format, args...))
}

func errText(at int) error {
	return fmt.Errorf("%w: character %d: it is not base64url without padding", ErrFrame, len(MetadataPrefix)+at)
}
