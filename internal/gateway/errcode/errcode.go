package errcode

import "github.com/twmb/franz-go/pkg/kerr"

// Kafka's error codes.
const (
	None                    = int16(0)
	UnknownTopic            = int16(3)
	LeaderNotAvailable      = int16(5)
	NotLeader               = int16(6)
	CoordinatorLoading      = int16(14)
	CoordinatorNotAvailable = int16(15)
	NotCoordinator          = int16(16)
	UnsupportedMechanism    = int16(33)
	IllegalSASLState        = int16(34)
	UnsupportedVersion      = int16(35)
	InvalidRequest          = int16(42)
	NoFetchSession          = int16(70)
	RebootstrapRequired     = int16(129)
)

// Text returns Kafka's description of an error code.
func Text(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil {
		return e.Description
	}
	return ""
}
