package clients

import (
	"time"

	"go.uber.org/zap"
)

// collidingProducer is logged for a producer that is shown the lanes of a topic, because it has the client id and the host of a member.
const collidingProducer = "a producer is shown the lanes of a topic: its records reach their real partitions, but more slowly, and not while the topic grows"

// CollisionFix is part of every message about a collision.
const CollisionFix = "give it a client.id that no member of a group with lanes has"

const (
	collisionLogPause = 10 * time.Minute // the least time between two warnings for one topic and client id
	maxCollisions     = 1 << 12          // those that are remembered
)

func (cn *Conn) warnCollision(topic, clientID string) {
	key, now := cn.registry.collisions.key(topic, clientID, ""), time.Now()
	if cn.registry.collisions.has(key, now) {
		return
	}
	cn.registry.collisions.add(key, now)
	cn.registry.log.Warn(collidingProducer+"; "+CollisionFix, zap.String("topic", topic), zap.String("client", clientID), zap.String("host", cn.Host))
}
