package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// settings are the driver's environment variables; see README.md.
type settings struct {
	handler        time.Duration // for each record
	commitInterval time.Duration // 0: after each poll
	maxPoll        int
	options        []kgo.Opt
}

func readSettings() (s settings, err error) {
	number := func(text string) int {
		n, invalid := strconv.Atoi(cmp.Or(text, "0"))
		err = errors.Join(err, invalid)
		return n
	}
	millis := func(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }
	s = settings{handler: millis(os.Getenv("INTEROP_HANDLER_MS")), commitInterval: millis(os.Getenv("INTEROP_COMMIT_MS")), maxPoll: member.MaxPoll}
	for setting := range strings.SplitSeq(os.Getenv("INTEROP_SETTINGS"), ",") {
		switch name, value, _ := strings.Cut(setting, "="); name {
		case "":
		case "max.poll.records":
			s.maxPoll = number(value)
		case "session.timeout.ms":
			s.options = append(s.options, kgo.SessionTimeout(millis(value)))
		case "metadata.max.age.ms":
			s.options = append(s.options, kgo.MetadataMaxAge(millis(value)))
		case "heartbeat.interval.ms":
			s.options = append(s.options, kgo.HeartbeatInterval(millis(value)))
		case "max.poll.interval.ms":
			s.options = append(s.options, kgo.RebalanceTimeout(millis(value)))
		case "auto.offset.reset":
			if value == "latest" {
				s.options = append(s.options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			}
		default:
			return s, fmt.Errorf("unknown setting %q", name)
		}
	}
	return s, err
}
