package groupsim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// disturb does one thing that users, operators or machines do to a group.
func (w *world) disturb() {
	if w.app != nil {
		w.app.disturb()
		return
	}
	if len(w.clients) == 0 || w.chance(70-70*len(w.clients)/w.crowd) {
		instance := ""
		if !w.orderly {
			instance = pick(w, "", "", "i", "j")
		}
		w.startClient(instance)
		return
	}
	switch c, roll := pick(w, w.clients...), w.dice.IntN(100); {
	case roll < 35, roll < 45 && w.orderly:
		c.leave()
		if c.instance != nil && w.chance(80) {
			w.after(w.upTo(2*time.Second), func() { w.startClient(*c.instance) })
		}
	case roll < 39:
		w.count("crash")
		c.stop()
	case roll < 42:
		w.count("stall")
		w.log(c.name, "stalls")
		c.excused, c.stalledUntil = true, w.now+w.upTo(2*sessionTimeout)
	case roll < 45:
		w.count("removal by an operator")
		w.log(c.name, "is removed")
		c.excused = true
		w.step(event.Leave{Req: w.expect(func(event.Result) {}), Version: 5, Group: groupName, Members: []event.LeaveMember{{MemberID: c.id}}})
	case roll < 68:
		w.count("new subscription")
		c.subscribe()
	case roll < 74:
		if c.protocol.byEpoch() {
			w.count("new assignor")
			c.assignor, c.settingsChanged = new(pick(w, "uniform", "range")), true
		}
	case roll < 84:
		w.changeTopic()
	default:
		w.elect()
	}
}
