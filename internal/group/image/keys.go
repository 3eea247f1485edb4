package image

// Key names one value of the materialised copy.
type Key struct {
	Kind KeyKind
	Name string
}

// KeyKind distinguishes groups, topics, links, homes, scaled applications, and the tables, modes and trust of lanes.
type KeyKind uint8

// The kinds of [Key].
const (
	KindGroup KeyKind = 1
	KindTopic KeyKind = 2
	KindLink  KeyKind = 5

	KindLaneTable  KeyKind = 7 // after the topics, which a table needs when it is restored
	KindLaneSwitch KeyKind = 8
	KindLaneTrust  KeyKind = 9 // after the groups and their modes

	KindHome      KeyKind = 10
	KindScaledApp KeyKind = 11
)

// Stored is a record that is also the whole value of a [Key] in a snapshot.
type Stored interface {
	Record
	// StoredKey returns that key.
	StoredKey() Key
}

// StoredKey implements [Stored].
func (g *GroupImage) StoredKey() Key { return Key{KindGroup, g.Meta.Group} }

// StoredKey implements [Stored].
func (r *TopicUpsert) StoredKey() Key { return Key{KindTopic, r.Name} }

// StoredKey implements [Stored].
func (r *Link) StoredKey() Key { return Key{KindLink, r.Group} }

// StoredKey implements [Stored].
func (r *LaneTable) StoredKey() Key { return Key{KindLaneTable, r.Topic} }

// StoredKey implements [Stored].
func (r *LaneSwitch) StoredKey() Key { return Key{KindLaneSwitch, r.Group} }

// StoredKey implements [Stored].
func (r *LaneTrust) StoredKey() Key { return Key{KindLaneTrust, r.Group} }

// StoredKey implements [Stored].
func (r *Home) StoredKey() Key { return Key{KindHome, r.Group} }

// StoredKey implements [Stored].
func (r *ScaledApp) StoredKey() Key { return Key{KindScaledApp, r.Name} }
