package httpapi

import "github.com/flotillakv/flotilla/proto/gatewaypb"

func (x *exchange) batch() error {
	var req gatewaypb.BatchRequest
	if err := x.admitJSON(scope(&req.Keyspace, &req.Txn), bind("operations", &req.Operations)); err != nil {
		return err
	}
	resp, err := x.call.Batch(x.r.Context(), &req)
	if err != nil {
		return err
	}
	x.respondJSON(func(e *encoder) {
		e.results(req.Operations, resp.Results)
		e.commit(resp.CommitTs)
	})
	return nil
}

func (x *exchange) txn() error {
	var req gatewaypb.TxnRequest
	var at []byte
	err := x.admitJSON(scope(&req.Keyspace, &req.Txn, bind("at", &at)),
		bind("conditions", &req.Conditions), bind("success", &req.Success), bind("failure", &req.Failure))
	if err != nil {
		return err
	}

	var resp *gatewaypb.TxnResponse
	if at == nil {
		resp, err = x.call.Txn(x.r.Context(), &req)
	} else {
		resp, err = x.call.TxnAt(x.r.Context(), &req, string(at))
	}
	if err != nil {
		return err
	}

	ran := req.Failure
	if resp.Succeeded {
		ran = req.Success
	}
	x.respondJSON(func(e *encoder) {
		e.flag("succeeded", resp.Succeeded)
		e.results(ran, resp.Results)
		e.text("position", resp.Position)
		e.commit(resp.CommitTs)
	})
	return nil
}

// admitJSON admits the request and decodes it. A parameter may be in the URL or in the body. The
// content type does not matter, because `curl -d` calls everything a form.
func (x *exchange) admitJSON(parameters fields, members ...field) error {
	if err := parseQuery(x.r.URL.RawQuery, parameters); err != nil {
		return err
	}
	body, err := x.admitBody(jsonBody)
	if err != nil {
		return err
	}
	return decode(body, append(members, parameters...))
}

func (e *encoder) results(ran []*gatewaypb.Operation, results []*gatewaypb.Result) {
	e.list("results", len(results), func(i int) {
		if ran[i].Op == gatewaypb.Operation_GET {
			e.flag("found", results[i].Found)
		}
		if results[i].Found {
			e.data("value", results[i].Value)
		}
		e.text("etag", results[i].Etag)
		e.expiry(results[i].TtlSeconds, results[i].Deadline)
		e.commit(results[i].CommitTs)
		if ran[i].Op == gatewaypb.Operation_DELETE_RANGE {
			e.number("deleted", results[i].Deleted)
		}
	})
}
