// Package fence is the pure rule by which a daemon, whose knowledge may be old, serves the clients of scaled Kafka Streams applications.
// A task must never get the records of a lower factor than its own: it would count keys whose state it does not have (ADR 38).
package fence

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Knowledge is one daemon's knowledge of scaled applications. It is immutable. The zero value knows that there is none.
type Knowledge struct {
	Apps scale.Apps // of the daemon's replica
	// Witnessed is a result of [Witnessed] from after the daemon's start. It may leave out applications that are not lost.
	Witnessed scale.Apps
	// Blind says that any application may be scaled without the daemon's knowing: Kafka has not listed its topics since the start, or
	// the replica is new and has never caught up.
	Blind bool
}

// Lost reports whether the replica lacks a scaling of an application. Unless the replica only lags, the daemons were restored.
func (k Knowledge) Lost(app string) bool {
	w := k.Witnessed.Named(app)
	return w != nil && Lost(k.Apps.Named(app), w.Factor)
}

// Client is the treatment of one client.
type Client struct {
	Role scale.Role
	App  *scale.App // nil: the client is in no record's scope
	// Held says that the client's tasks may have a factor that the daemon does not know.
	Held bool
}

// Client returns the treatment of a client id.
func (k Knowledge) Client(id string) Client {
	role, _ := scale.RoleOf(id)
	if role == scale.Outside {
		return Client{}
	}
	c := Client{Role: role, App: k.Apps.OfClient(id)}
	lost := func(w *scale.App) bool { return w.InScope(id) && k.Lost(w.Name) }
	c.Held = k.blind() || c.App != nil && k.holds(c.App) || slices.ContainsFunc(k.Witnessed, lost)
	return c
}

func (k Knowledge) blind() bool { return k.Blind && !plant.BlindServes }

// holds is true from the phase Draining on, because that is the last one which a daemon is sure to learn before the switch.
func (k Knowledge) holds(a *scale.App) bool {
	return a.Phase == scale.Draining && !plant.DrainingServes || a.Phase.AwaitsCommand() || k.Lost(a.Name)
}

// Confined reports whether a fetch of the client may reach a broker only by [Client.ReadsWhole]. That includes topics which are no
// inputs: a newer record may have added them.
func (c Client) Confined() bool { return c.Role == scale.Consumer && (c.Held || c.App.Scaled()) }

// ReadsWhole reports whether a broker may serve a topic to a confined client. No record divides a repartition topic before every daemon
// holds its application.
func (c Client) ReadsWhole(topic string) bool { return !c.Held && c.App.ReadsWhole(topic) }

// MayFetch reports whether a fetch of an input with this current leader epoch may be served, as [Client.View] divides it.
func (c Client) MayFetch(topic string, currentEpoch int32) bool {
	return !c.Held && c.App.Marking(topic).Current(currentEpoch)
}

// MayValidate reports whether OffsetForLeaderEpoch may confirm a position in a topic. A consumer that has forgotten the epochs of its
// metadata still has that of its position, and fetches only after the confirmation. It may fetch from another daemon then, so the current
// epoch must be of this daemon's factor.
func (c Client) MayValidate(topic string, currentEpoch, positionEpoch int32) bool {
	marking := c.App.Marking(topic)
	_, position := scale.Unmark(positionEpoch)
	return c.Role != scale.Consumer || marking.Current(currentEpoch) && (position <= marking.Factor || plant.PositionUnchecked)
}

// View returns the view that the client is shown in the place of a topic, which is named by its id if name is empty; nil if there is none.
func (c Client) View(name string, id [16]byte) *view.View {
	if !c.App.Scaled() {
		return nil
	}
	for _, in := range c.App.Inputs {
		if in.Topic == name || name == "" && in.ID == id {
			return c.App.View(in.Topic)
		}
	}
	return nil
}

// Views returns the views of all scaled applications. They have the names and ids of their topics.
func (k Knowledge) Views() (views []view.View) {
	for _, a := range k.Apps {
		for _, in := range a.Inputs {
			if v := a.View(in.Topic); v != nil {
				views = append(views, *v)
			}
		}
	}
	return views
}

// Purge returns the applications whose tasks must all have committed an offset before a client may delete the records below it. ok is
// false if no record may be deleted now. A source topic is its owner's to delete from, as in Kafka.
func (k Knowledge) Purge(c Client, topic string) (readers scale.Apps, ok bool) {
	repartition := scale.HasRepartitionSuffix(topic) // of any application: a blind daemon knows none
	lost := func(w *scale.App) bool { return strings.HasPrefix(topic, w.Name+"-") && k.Lost(w.Name) }
	if repartition && (k.blind() || slices.ContainsFunc(k.Witnessed, lost)) {
		return nil, false
	}
	for _, a := range k.Apps {
		switch in := a.Input(topic); {
		case in == nil && repartition && a == c.App && a.Scaled() && !c.ReadsWhole(topic): // a newer record may have this input
			return nil, false
		case in == nil || !repartition && !in.Repartition && a != c.App:
		case k.holds(a):
			return nil, false
		case a.Divided(topic) != nil && !plant.PurgeUncapped:
			readers = append(readers, a)
		}
	}
	return readers, true
}
