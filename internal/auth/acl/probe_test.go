package acl_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

func TestProbesHaveVersionsOfTheBroker(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.V2_1_0(), kversion.V2_3_0(), kversion.V2_8_0()} {
		newest := func(key int16) int16 {
			version, _ := versions.LookupMaxKeyVersion(key)
			return version
		}
		probes := acl.HiddenProbes([]string{"t"}, newest)
		for _, kind := range []acl.Kind{acl.Topic, acl.Group, acl.Transaction, acl.Cluster} {
			for _, op := range []acl.Operation{acl.Read, acl.Describe} {
				probes = append(probes, acl.Probes(kind, op, []string{"t"}, newest)...)
			}
		}
		for _, p := range probes {
			require.True(t, versions.HasKey(p.Req.Key()), "%T", p.Req)
			require.LessOrEqual(t, p.Req.GetVersion(), newest(p.Req.Key()), "%T", p.Req)
		}
	}
}

func TestUnreportedRightsAreNotGranted(t *testing.T) {
	newest := func(key int16) int16 {
		if key == kmsg.DescribeCluster.Int16() {
			return -1
		}
		return 8
	}
	verdicts := func(kind acl.Kind, op acl.Operation, resp kmsg.Response, names ...string) []acl.Verdict {
		return acl.Probes(kind, op, names, newest)[0].Verdicts(resp)
	}
	resp := &kmsg.MetadataResponse{AuthorizedOperations: math.MinInt32, Topics: []kmsg.MetadataResponseTopic{{Topic: new("listed"), AuthorizedOperations: math.MinInt32}}}
	require.Equal(t, []acl.Verdict{acl.Hidden, acl.Hidden}, verdicts(acl.Topic, acl.Read, resp, "listed", "omitted"))
	require.Equal(t, []acl.Verdict{acl.Allowed, acl.Unknown}, verdicts(acl.Topic, acl.Describe, resp, "listed", "omitted"))
	require.Equal(t, []acl.Verdict{acl.Unknown}, verdicts(acl.Group, acl.Describe, &kmsg.FindCoordinatorResponse{Version: 4}, "omitted"))
	require.Equal(t, []acl.Verdict{acl.Denied}, verdicts(acl.Cluster, acl.Describe, resp, ""))
	resp.AuthorizedOperations = 1 << kmsg.ACLOperationDescribe
	require.Equal(t, []acl.Verdict{acl.Allowed}, verdicts(acl.Cluster, acl.Describe, resp, ""))
}
