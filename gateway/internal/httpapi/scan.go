package httpapi

import "github.com/flotillakv/flotilla/proto/gatewaypb"

func (x *exchange) scan() error {
	var req gatewaypb.ScanRequest
	parameters := scope(&req.Keyspace, &req.Txn, bind("prefix", &req.Prefix), bind("start", &req.Start), bind("end", &req.End),
		bind("limit", &req.Limit), bind("reverse", &req.Reverse), bind("keys_only", &req.KeysOnly), bind("page_token", &req.PageToken))
	if err := parseQuery(x.r.URL.RawQuery, parameters); err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}
	resp, err := x.call.Scan(x.r.Context(), &req)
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
		})
		e.text("next_page_token", resp.NextPageToken)
		e.text("position", resp.Position)
	})
	return nil
}
