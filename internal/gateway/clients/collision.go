package clients

import (
	"time"

	"go.uber.org/zap"
)

// A collision is a client that is shown the lanes of a topic because it has the client id and the host of a member, but does not use
// them as a member does. The values are the log messages.
type collision string

const (
	collidingProducer collision = "a producer is shown the lanes of a topic: its records reach their real partitions, but more slowly, and not while the topic grows"
	collidingReader   collision = "a consumer that assigns partitions to itself is shown the lanes of a topic, and may read records twice"
)

// CollisionFix is part of every message about a collision.
const CollisionFix = "give it a client.id that no member of a group with lanes has"

const (
	collisionLogPause = 10 * time.Minute // the least time between two warnings for one topic and client id
	maxCollisions     = 1 << 12          // those that are remembered
)

func (cn *Conn) warnCollision(what collision, topic, clientID string) {
	key, now := cn.registry.collisions.key(string(what), topic, clientID), time.Now()
	if cn.registry.collisions.has(key, now) {
		return
	}
	cn.registry.collisions.add(key, now)
	cn.registry.log.Warn(string(what)+"; "+CollisionFix, zap.String("topic", topic), zap.String("client", clientID), zap.String("host", cn.Host))
}

// WarnSelfAssigned logs that a consumer outside the group is shown the lanes of a topic.
func (cn *Conn) WarnSelfAssigned(topic, clientID string) {
	cn.warnCollision(collidingReader, topic, clientID)
}
