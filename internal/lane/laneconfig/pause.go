package laneconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Paused is set to true, false or a [PauseChange] in JSON, and read as a [PauseState] in JSON. It must be the only config of its resource.
const Paused = "coordinatord.paused"

// The limits of a [PauseChange].
const (
	MaxReasonBytes = 200
)

// PauseState says whether a group is paused.
type PauseState struct {
	Group string `json:"group"`
	Pause *Pause `json:"pause,omitempty"` // absent: it is not
}

// Pause is the pause of a group, as the commands and the HTTP API show it.
type Pause struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
	// Until is when the pause of a command ends, unless the command renews it; absent: it lasts until groups resume.
	Until    time.Time `json:"until,omitzero"`
	WaitsFor string    `json:"waits_for,omitempty"` // absent: no member has a partition, and no transaction is open
}

// Text describes a pause in the words that follow "paused".
func (p *Pause) Text() string {
	text := "since " + p.Since.UTC().Format(time.RFC3339)
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	if p.Until.IsZero() {
		text += ", until groups resume"
	} else {
		text += "; it resumes by itself if that command has died"
	}
	if p.WaitsFor != "" {
		text += "; " + p.WaitsFor
	}
	return text
}

// PauseChange pauses or resumes a group.
type PauseChange struct {
	Paused bool   `json:"paused"`
	Reason string `json:"reason,omitempty"`
	// Force pauses although the position in a partition without a commit is in doubt.
	Force bool `json:"force,omitempty"`
	// Token is a random number of a command that pauses the group for its own work. That pause ends after Millis, unless the command
	// renews it. An operator's pause stays as it is.
	Token  uint64 `json:"token,omitempty"`
	Millis int64  `json:"millis,omitempty"`
	Renew  bool   `json:"renew,omitempty"`
}

// ParsePauseChange parses and validates a value of [Paused].
func ParsePauseChange(text string) (c PauseChange, err error) {
	if paused, err := parseBool(&text); err == nil {
		return PauseChange{Paused: paused}, nil
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields() // a misspelt field would resume the group
	if !strings.HasPrefix(text, "{") || d.Decode(&c) != nil || d.More() {
		return PauseChange{}, errors.New("must be true or false")
	}
	switch leased := c.Paused && c.Token != 0; {
	case len(c.Reason) > MaxReasonBytes:
		return c, fmt.Errorf("the reason must have at most %d bytes", MaxReasonBytes)
	case leased && (c.Millis <= 0 || c.Millis > lane.MaxPauseLease.Milliseconds()):
		return c, errors.New("millis is out of range")
	case !leased && (c.Millis != 0 || c.Renew):
		return c, errors.New("only a pause with a token has millis, and is renewed")
	}
	return c, nil
}
