package gateway

import "github.com/twmb/franz-go/pkg/kerr"

// Kafka's error codes.
const (
	codeNone                    = int16(0)
	codeUnknownTopic            = int16(3)
	codeLeaderNotAvailable      = int16(5)
	codeNotLeader               = int16(6)
	codeCoordinatorLoading      = int16(14)
	codeCoordinatorNotAvailable = int16(15)
	codeNotCoordinator          = int16(16)
	codeUnsupportedMechanism    = int16(33)
	codeIllegalSASLState        = int16(34)
	codeUnsupportedVersion      = int16(35)
	codeInvalidRequest          = int16(42)
	codeNoFetchSession          = int16(70)
	codeRebootstrapRequired     = int16(129)
)

// errorText returns Kafka's description of an error code.
func errorText(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil {
		return e.Description
	}
	return ""
}
