package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// PauseOp is the operation of a [ChangePause].
type PauseOp uint8

// The operations.
const (
	ReadPause  PauseOp = iota
	CheckPause         // whether BeginPause would be refused
	BeginPause
	RenewPause
	EndPause
)

// ChangePause pauses or resumes a group. The response is a [ChangePauseResult].
type ChangePause struct {
	Req    ReqID
	Op     PauseOp
	Group  string
	Reason string
	User   string // for the log
	// Token is not 0 if a command pauses the group for its own work. That pause ends after For, unless it is renewed. The command neither
	// changes nor ends an operator's pause.
	Token uint64
	For   time.Duration
}

// ChangePauseResult answers [ChangePause]. With a Message, nothing has changed.
type ChangePauseResult struct {
	Code    image.Code
	Message string
	Pause   *Pause // afterwards; nil: the group is not paused
}

// Pause describes the pause of a group.
type Pause struct {
	image.Pause
	WaitsFor string // see [image.Group.Unreleased]
}

func (ChangePause) event()        {}
func (ChangePauseResult) result() {}
