package admin

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// refusal is the error of one topic in a response, with a message for the operator.
type refusal struct {
	code int16
	text string
}

func refusef(code *kerr.Error, format string, args ...any) *refusal {
	return &refusal{code.Code, fmt.Sprintf(format, args...)}
}

// errNoResponse is the error of a topic whose request needed a response from Kafka and got none.
var errNoResponse = refusef(kerr.RequestTimedOut, "Kafka does not respond: try again later")

// refuseOnBrokerError maps the error of a RoundTrip to errNoResponse. Only a lost login stays an error, which closes the client's
// connection.
func refuseOnBrokerError(err error) (*refusal, error) {
	if errors.Is(err, messages.ErrLostLogin) {
		return nil, err
	}
	return errNoResponse, nil
}
