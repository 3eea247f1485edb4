package fakekafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// kfake writes the deletion of a group to disk only at a clean shutdown, so a kill would bring the group back. It does write the deletion
// of offsets at once. Hence a group loses its offsets before it is deleted, and a start drops the groups that have nothing left.

const groupEmpty = "Empty"

// keepDeletions must run before clients connect.
func (c *Cluster) keepDeletions(ctx context.Context) {
	if err := c.dropBareGroups(ctx); err != nil {
		c.log.Warn("deleted groups may be back in the fake Kafka, without offsets", zap.Error(err))
	}
	c.fake.ControlKey(int16(kmsg.DeleteGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		c.fake.SleepControl(func() {
			if err := c.deleteOffsets(req.(*kmsg.DeleteGroupsRequest).Groups); err != nil {
				c.log.Warn("a deleted group may come back if the fake Kafka is killed", zap.Error(err))
			}
		})
		return nil, nil, false
	})
}

// deleteOffsets spares the groups with members, whose deletion will be refused.
func (c *Cluster) deleteOffsets(groups []string) error {
	ctx, cancel := context.WithTimeout(c.client.Context(), requestTimeout)
	defer cancel()
	empty, err := c.admin.ListGroups(ctx, groupEmpty)
	if err != nil {
		return err
	}
	for _, group := range groups {
		if _, ok := empty[group]; !ok {
			continue
		}
		offsets, err := c.admin.FetchOffsets(ctx, group)
		if err == nil {
			_, err = c.admin.DeleteOffsets(ctx, group, offsets.Partitions())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropBareGroups deletes the groups without members and offsets, as Kafka does in time.
func (c *Cluster) dropBareGroups(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	empty, err := c.admin.ListGroups(ctx, groupEmpty)
	if len(empty) == 0 {
		return err
	}
	var bare []string
	for group, offsets := range c.admin.FetchManyOffsets(ctx, empty.Groups()...) {
		if offsets.Err == nil && len(offsets.Fetched) == 0 {
			bare = append(bare, group)
		}
	}
	_, err = c.admin.DeleteGroups(ctx, bare...)
	return err
}
