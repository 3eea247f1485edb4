package fence

import (
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const witnessInfix = "-coordinatord-x"

// Witness returns the name of the empty topic which proves that the state of an application has moved to a factor. It is created
// after the phase Copied is stored and before the first tombstone, so a restore of the daemons cannot undo it.
func Witness(app string, factor int32) string { return app + witnessInfix + strconv.Itoa(int(factor)) }

// ParseWitness is the inverse of [Witness]; false for any other topic.
func ParseWitness(topic string) (app string, factor int32, ok bool) {
	at := strings.LastIndex(topic, witnessInfix)
	if at <= 0 {
		return "", 0, false
	}
	n, err := strconv.Atoi(topic[at+len(witnessInfix):])
	if err != nil || n < 2 || n > scale.MaxFactor || Witness(topic[:at], int32(n)) != topic {
		return "", 0, false
	}
	return topic[:at], int32(n), true
}

// Witnessed returns the applications that have a witness among topics. Each has only its name, a phase, and its highest factor.
func Witnessed(topics []string) (apps scale.Apps) {
	for _, topic := range topics {
		name, factor, ok := ParseWitness(topic)
		if ok && Lost(apps.Named(name), factor) {
			apps = apps.With(&scale.App{Name: name, Phase: scale.Open, Factor: factor})
		}
	}
	return apps
}

// Lost reports whether a record, which may be nil, is older than the witness of a factor. With 0 or 1 there is no witness.
func Lost(record *scale.App, witnessed int32) bool {
	switch {
	case plant.WitnessIgnored:
		return false
	case record == nil:
		return witnessed > 1
	case record.Phase == scale.Undoing: // the command deletes the witnesses before it removes the record
		return false
	case record.Phase == scale.Copied:
		return witnessed > record.Target
	}
	return witnessed > record.Factor
}
