package readers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (r *grantRig) fetchInTurns(conns ...*Conn) {
	for range 2 {
		for _, c := range conns {
			r.fetchFrom(c, host, 900)
		}
	}
}

func (r *grantRig) use(group string, onKafka bool) {
	r.registry.NoteUse(Use{Client: ClientOf("app", host), Group: GroupKey(group), OnKafka: onKafka, Topic: "orders"}, r.now)
}

func TestASkipIsFoundAtOnceWithoutARival(t *testing.T) {
	r := &grantRig{rig: newRig()}
	r.use("g", true)
	r.assign("g", assignment{"x": {0}})
	r.connect(100).Close()
	r.grant()
	r.connect(500)
	require.EqualValues(t, 500, r.reading().First)
}

func TestARivalDoesNotPassForTheMember(t *testing.T) {
	for name, play := range map[string]func(r *grantRig){
		"it reconnects before its first connection is seen to close": func(r *grantRig) {
			r.grant()
			r.assign("h", assignment{"x": {0}})
			r.connect(668, 670)
			r.connect(668, 670)
		},
		"it has reconnected and left": func(r *grantRig) {
			r.grant()
			r.assign("h", assignment{"x": {0}})
			r.connect(668).Close()
			r.connect(670).Close()
			r.assign("h", assignment{})
		},
		"it has left long before the member fetches": func(r *grantRig) {
			r.grant()
			r.assign("h", assignment{"x": {0}})
			r.connect(668)
			r.assign("h", assignment{})
			r.now = r.now.Add(20 * time.Second)
			r.former.expire(r.now)
		},
		"it fetches after its release": func(r *grantRig) {
			r.assign("h", assignment{"x": {0}})
			r.assign("h", assignment{})
			r.grant()
			r.connect(668)
		},
		"the member has given the number up": func(r *grantRig) {
			r.grant()
			r.assign("g", assignment{"m": {}})
			r.assign("h", assignment{"x": {0}})
			r.connect(668)
		},
		"it is an expired member of the same group": func(r *grantRig) {
			r.assign("g", assignment{"x": {0}})
			old := r.connect(80)
			r.now = r.now.Add(20 * time.Second)
			r.grant()
			r.fetchFrom(old, host, 90)
		},
		"its home is Kafka": func(r *grantRig) {
			r.use("h", true)
			r.now = r.now.Add(time.Minute)
			r.grant()
			r.connect(0, 10)
		},
		"it has held the number between two updates": func(r *grantRig) {
			r.grant()
			r.use("h", false)
			r.connect(668)
		},
		"its request has waited for a frozen daemon": func(r *grantRig) {
			r.registry.Tick(r.now)
			r.now = r.now.Add(20 * time.Second)
			r.grant()
			r.connect(90)
			r.registry.Tick(r.now)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := &grantRig{rig: newRig()}
			play(r)
			require.False(t, r.reading().FirstKnown)
			require.True(t, r.reading().Ambiguous)
			r.connect(100)
			require.EqualValues(t, 100, r.reading().First)
		})
	}
}

func TestASkipIsFoundBesideARival(t *testing.T) {
	for rival, known := range map[int64]bool{668: true, 40: false} {
		r := &grantRig{rig: newRig()}
		r.grant()
		r.assign("h", assignment{"x": {0}})
		r.fetchInTurns(r.connect(rival), r.connect(500))
		require.Equal(t, known, r.reading().FirstKnown)
		require.Equal(t, known, r.reading().First == 500)
	}
}
