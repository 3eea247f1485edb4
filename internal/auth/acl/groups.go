package acl

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeGroups puts denied groups first in the response.
func (d decider) describeGroups(req *kmsg.DescribeGroupsRequest) (Decision, error) {
	codes, err := d.groups(req.Groups)
	if err != nil {
		return Decision{}, err
	}
	operations := req.Version >= 3 && req.IncludeAuthorizedOperations
	if countAllowed(codes) == len(codes) && !operations {
		return Decision{}, nil
	}
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	var left []string
	for i, name := range req.Groups {
		if codes[i] == 0 {
			left = append(left, name)
			continue
		}
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group, g.ErrorCode, g.AuthorizedOperations = name, codes[i], math.MinInt32
		resp.Groups = append(resp.Groups, g)
	}
	if left == nil {
		return Decision{Resp: resp}, nil
	}
	var allowedOps map[string]int32
	if operations {
		if allowedOps, err = d.operations(left); err != nil {
			return Decision{}, err
		}
	}
	remaining := *req
	remaining.Groups = left
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.DescribeGroupsResponse)
		for i := range out.Groups {
			if bits, ok := allowedOps[out.Groups[i].Group]; ok && out.Groups[i].AuthorizedOperations != math.MinInt32 {
				out.Groups[i].AuthorizedOperations = bits
			}
		}
		out.Groups = append(resp.Groups, out.Groups...)
		return out, nil
	}}, nil
}

// operations returns the authorized operations, as bits, of groups that the client may describe.
func (d decider) operations(groups []string) (map[string]int32, error) {
	allowedOps := make(map[string]int32, len(groups))
	for _, name := range groups {
		allowedOps[name] = 1 << Describe
	}
	for _, op := range []Operation{Read, Delete} {
		verdicts, err := d.authorizer.Authorize(Group, op, groups)
		if err != nil {
			return nil, err
		}
		for i, v := range verdicts {
			if v == Allowed {
				allowedOps[groups[i]] |= 1 << op
			}
		}
	}
	return allowedOps, nil
}

// deleteGroups puts denied groups last in the response.
func (d decider) deleteGroups(req *kmsg.DeleteGroupsRequest) (Decision, error) {
	codes, err := d.groups(req.Groups)
	if err != nil || countAllowed(codes) == len(codes) {
		return Decision{}, err
	}
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	remaining := *req
	remaining.Groups = nil
	for i, name := range req.Groups {
		if codes[i] == 0 {
			remaining.Groups = append(remaining.Groups, name)
			continue
		}
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group, g.ErrorCode = name, codes[i]
		resp.Groups = append(resp.Groups, g)
	}
	if remaining.Groups == nil {
		return Decision{Resp: resp}, nil
	}
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.DeleteGroupsResponse)
		out.Groups = append(out.Groups, resp.Groups...)
		return out, nil
	}}, nil
}

// listGroups silently omits the groups that the client may not describe.
func (d decider) listGroups(req *kmsg.ListGroupsRequest) (Decision, error) {
	all, err := d.authorizer.Authorize(Cluster, d.rule.All, []string{""})
	if err != nil || all[0] == Allowed {
		return Decision{}, err
	}
	return Decision{Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.ListGroupsResponse)
		names := make([]string, len(out.Groups))
		for i := range out.Groups {
			names[i] = out.Groups[i].Group
		}
		codes, err := d.groups(names)
		if err != nil {
			return nil, err
		}
		kept := out.Groups[:0]
		for i := range out.Groups {
			switch codes[i] {
			case 0:
				kept = append(kept, out.Groups[i])
			case d.rule.Retry:
				resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
				resp.ErrorCode = d.rule.Retry
				return resp, nil
			}
		}
		out.Groups = kept
		return out, nil
	}}, nil
}
