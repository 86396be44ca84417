package httpapi

import "github.com/flotillakv/flotilla/proto/gatewaypb"

func (x *exchange) scan() (err error) {
	var req gatewaypb.ScanRequest
	var at string
	parameters := scope(&req.Keyspace, &req.Txn, bind("prefix", &req.Prefix), bind("start", &req.Start), bind("end", &req.End),
		bind("limit", &req.Limit), bind("reverse", &req.Reverse), bind("keys_only", &req.KeysOnly),
		bind("page_token", &req.PageToken), bind("at", &at))
	if err := parseQuery(x.r.URL.RawQuery, parameters); err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}

	var resp *gatewaypb.ScanResponse
	if parameters.count("at") > 0 {
		resp, err = x.call.ScanAt(x.r.Context(), &req, at)
	} else {
		resp, err = x.call.Scan(x.r.Context(), &req)
	}
	if err != nil {
		return err
	}

	x.respondJSON(func(e *encoder) {
		e.list("pairs", len(resp.Pairs), func(i int) {
			e.data("key", resp.Pairs[i].Key)
			if !req.KeysOnly {
				e.data("value", resp.Pairs[i].Value)
				e.text("etag", resp.Pairs[i].Etag)
			}
			e.expiry(resp.Pairs[i].TtlSeconds, resp.Pairs[i].Deadline)
			e.commit(resp.Pairs[i].CommitTs)
		})
		e.text("next_page_token", resp.NextPageToken)
		e.text("position", resp.Position)
	})
	return nil
}
