openapi: 3.0.3
info:
  title: Flotilla gateway
  version: "1"
  description: |
    Reads and writes the keys of a Flotilla cluster. With TLS, the client's certificate decides its permissions.
    A client without one needs a token, if the cluster allows tokens.

    In a URL, keys are percent-encoded bytes. Unknown or repeated parameters and fields are rejected.
    Later releases may add fields, events and error codes to the responses.

    In a keyspace with both kinds, a response has the header Flotilla-Warning if the request selects the raw keys
    while the keyspace has only transactional ones, or the reverse.

    Every response, also an error, has the header Flotilla-Promotion if the cluster is the site that applications
    should use. It is the number of the cluster's last promotion, or 0. A standby, a demoted cluster, a rehearsal
    and a site that has not checked the other site after a start send none.
servers:
  - url: http://127.0.0.1:8379
security:
  - {} # a client certificate, or a cluster without TLS
  - token: []
paths:
  /v1/kv/{key}:
    parameters:
      - name: key
        in: path
        required: true
        description: The rest of the path, including slashes. At most 8 KiB.
        schema: {type: string}
      - {$ref: "#/components/parameters/keyspace"}
      - {$ref: "#/components/parameters/txn"}
      - {$ref: "#/components/parameters/Flotilla-Promotion"}
      - {$ref: "#/components/parameters/If-Match"}
      - {$ref: "#/components/parameters/If-None-Match"}
    get:
      operationId: get
      summary: Read a key
      parameters:
        - {$ref: "#/components/parameters/at"}
        - {$ref: "#/components/parameters/latest"}
      responses:
        "200": {$ref: "#/components/responses/Value"}
        "304": {$ref: "#/components/responses/NotModified"}
        "404": {$ref: "#/components/responses/Error"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: head
      summary: Read the ETag and the length of a value
      parameters:
        - {$ref: "#/components/parameters/at"}
        - {$ref: "#/components/parameters/latest"}
      responses:
        "200": {$ref: "#/components/responses/Value"}
        "304": {$ref: "#/components/responses/NotModified"}
        "404": {$ref: "#/components/responses/Error"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    put:
      operationId: put
      summary: Write a key
      parameters:
        - {$ref: "#/components/parameters/ttl_seconds"}
      requestBody: {$ref: "#/components/requestBodies/Value"}
      responses:
        "204": {$ref: "#/components/responses/Written"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: delete
      summary: Delete a key
      responses:
        "204": {$ref: "#/components/responses/Deleted"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
  /v1/kv:
    parameters:
      - name: key
        in: query
        required: true
        description: Any key. Use this form if it may contain "." or "..", which clients remove from a path.
        schema: {type: string}
      - {$ref: "#/components/parameters/keyspace"}
      - {$ref: "#/components/parameters/txn"}
      - {$ref: "#/components/parameters/Flotilla-Promotion"}
      - {$ref: "#/components/parameters/If-Match"}
      - {$ref: "#/components/parameters/If-None-Match"}
    get:
      operationId: getByQuery
      summary: Read a key
      parameters:
        - {$ref: "#/components/parameters/at"}
        - {$ref: "#/components/parameters/latest"}
      responses:
        "200": {$ref: "#/components/responses/Value"}
        "304": {$ref: "#/components/responses/NotModified"}
        "404": {$ref: "#/components/responses/Error"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headByQuery
      summary: Read the ETag and the length of a value
      parameters:
        - {$ref: "#/components/parameters/at"}
        - {$ref: "#/components/parameters/latest"}
      responses:
        "200": {$ref: "#/components/responses/Value"}
        "304": {$ref: "#/components/responses/NotModified"}
        "404": {$ref: "#/components/responses/Error"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    put:
      operationId: putByQuery
      summary: Write a key
      parameters:
        - {$ref: "#/components/parameters/ttl_seconds"}
      requestBody: {$ref: "#/components/requestBodies/Value"}
      responses:
        "204": {$ref: "#/components/responses/Written"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteByQuery
      summary: Delete a key, or all keys with a prefix
      parameters:
        - {name: key, in: query, description: Required unless prefix is given., schema: {type: string}}
        - name: prefix
          in: query
          description: |
            Instead of key and conditions. Up to 4,096 transactional keys are one transaction.
            After outcome_unknown, the same request deletes the rest.
          schema: {type: string, minLength: 1}
      responses:
        "200":
          description: The keys with the prefix were deleted.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DeletePrefixResponse"}
        "204": {$ref: "#/components/responses/Deleted"}
        "412": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
  /v1/increment/{key}:
    post:
      operationId: increment
      summary: Add to the integer in a transactional key
      description: A missing key counts as 0. An existing key keeps its deadline, so ttl_seconds applies only to a new one.
      parameters:
        - {name: key, in: path, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
        - {$ref: "#/components/parameters/delta"}
        - {$ref: "#/components/parameters/ttl_seconds"}
      responses:
        "200": {$ref: "#/components/responses/Incremented"}
        default: {$ref: "#/components/responses/Error"}
  /v1/increment:
    post:
      operationId: incrementByQuery
      summary: Add to the integer in a transactional key
      description: A missing key counts as 0. An existing key keeps its deadline, so ttl_seconds applies only to a new one.
      parameters:
        - {name: key, in: query, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
        - {$ref: "#/components/parameters/delta"}
        - {$ref: "#/components/parameters/ttl_seconds"}
      responses:
        "200": {$ref: "#/components/responses/Incremented"}
        default: {$ref: "#/components/responses/Error"}
  /v1/scan:
    get:
      operationId: scan
      summary: Read one page of a range
      description: All pages of transactional keys show the same snapshot.
      parameters:
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/reverse"}
        - {$ref: "#/components/parameters/keys_only"}
        - {$ref: "#/components/parameters/page_token"}
        - {$ref: "#/components/parameters/at"}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScanResponse"}
        default: {$ref: "#/components/responses/Error"}
  /v1/batch:
    post:
      operationId: batch
      summary: Run several operations
      description: A get sees the writes that precede it. A batch is atomic only on transactional keys.
      parameters:
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/BatchRequest"}
      responses:
        "200":
          description: The results.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BatchResponse"}
        default: {$ref: "#/components/responses/Error"}
  /v1/txn:
    post:
      operationId: txn
      summary: Check conditions and run operations in one serializable transaction
      description: |
        Runs success if all conditions hold, and failure otherwise. Raw keys have no transactions.
        With at, the request can have only gets in success, and reads the snapshot of that time.
      parameters:
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
        - {$ref: "#/components/parameters/at"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TxnRequest"}
      responses:
        "200":
          description: The results.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TxnResponse"}
        default: {$ref: "#/components/responses/Error"}
  /v1/watch:
    get:
      operationId: watch
      summary: Follow the changes of a key or a range
      parameters:
        - {$ref: "#/components/parameters/keyspace"}
        - {$ref: "#/components/parameters/txn"}
        - {$ref: "#/components/parameters/Flotilla-Promotion"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/contents"}
        - {$ref: "#/components/parameters/transactions"}
        - {$ref: "#/components/parameters/Last-Event-ID"}
        - name: key
          in: query
          description: Only this key, instead of prefix, start and end.
          schema: {type: string, minLength: 1}
      responses:
        "200":
          description: |
            Server-sent events. The data of each is one line with the schema Event. An error event ends the stream.
            If Accept names text/event-stream, a temporary failure is such an event also before the watch has begun.
          content:
            text/event-stream:
              schema: {type: string}
        default: {$ref: "#/components/responses/Error"}
  /v1/openapi.yaml:
    get:
      operationId: openapi
      summary: Read this file
      responses:
        "200":
          description: This file.
          content:
            application/yaml:
              schema: {type: object}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: The secret from flotilla app add --token, or from flotilla access token add. It needs TLS.
  parameters:
    keyspace:
      name: keyspace
      in: query
      description: The name of the keyspace that holds the keys. The default is the header Flotilla-Keyspace, and then the token's keyspace.
      schema: {type: string}
    txn:
      name: txn
      in: query
      description: Selects the transactional keys of a keyspace that has both kinds.
      schema: {type: boolean}
    Flotilla-Promotion:
      name: Flotilla-Promotion
      in: header
      description: |
        Says which site of a pair may serve the request. Another site rejects it with not_serving. With any, that is
        the site that applications should use. With a number, that site must also have this number. With rehearsal,
        it is a site that rehearses a promotion. Without the header, it is any cluster that serves, also as a rehearsal.
      schema: {type: string, pattern: "^(any|rehearsal|[0-9]+)$"}
    If-Match:
      name: If-Match
      in: header
      description: The key must have one of these quoted ETags. With *, it must exist.
      schema: {type: string}
    If-None-Match:
      name: If-None-Match
      in: header
      description: The key must have none of these quoted ETags. With *, it must not exist.
      schema: {type: string}
    ttl_seconds:
      name: ttl_seconds
      in: query
      description: The time to live.
      schema: {$ref: "#/components/schemas/TTL"}
    delta:
      name: delta
      in: query
      schema: {$ref: "#/components/schemas/Delta"}
    at:
      name: at
      in: query
      description: Reads transactional keys as they were at a commit_ts, a position, a time in RFC 3339, or a duration ago such as 5m.
      schema: {type: string, minLength: 1}
    latest:
      name: latest
      in: query
      description: >-
        Saves a round trip by taking no timestamp. The read is linearizable for its key, but promises no order relative to reads of
        other keys. It excludes at, and has no effect on raw keys.
      schema: {type: boolean}
    prefix:
      name: prefix
      in: query
      description: Only keys that begin with this.
      schema: {type: string}
    start:
      name: start
      in: query
      description: The lower bound, which is included.
      schema: {type: string}
    end:
      name: end
      in: query
      description: The upper bound, which is not included.
      schema: {type: string}
    limit:
      name: limit
      in: query
      description: The most pairs of a page, which also ends after 1 MiB. The default is 100.
      schema: {type: integer, minimum: 0, maximum: 10000}
    reverse:
      name: reverse
      in: query
      description: Begins with the highest key.
      schema: {type: boolean}
    keys_only:
      name: keys_only
      in: query
      description: Leaves out values and ETags.
      schema: {type: boolean}
    page_token:
      name: page_token
      in: query
      description: The next_page_token of the previous page. Repeat the other parameters.
      schema: {type: string}
    since:
      name: since
      in: query
      description: The position after which the changes begin. The default is now.
      schema: {type: string}
    contents:
      name: contents
      in: query
      description: Begins with the keys that exist, as a watch of raw keys always does.
      schema: {type: boolean}
    transactions:
      name: transactions
      in: query
      description: Sends whole transactions in commit order, each followed by a commit event.
      schema: {type: boolean}
    Last-Event-ID:
      name: Last-Event-ID
      in: header
      description: Resumes after the resolved event with this id, and overrides since and contents.
      schema: {type: string}
  headers:
    Flotilla-Promotion:
      description: The number of the promotion by which the cluster serves.
      schema: {type: string, pattern: "^[0-9]+$"}
    ETag:
      required: true
      schema: {type: string, pattern: '^"[0-9a-f]{32}"$'}
    Flotilla-Commit-Ts:
      schema: {$ref: "#/components/schemas/CommitTS"}
    Flotilla-Ttl-Seconds:
      description: Only for a transactional key.
      schema: {$ref: "#/components/schemas/TimeLeft"}
    Flotilla-Deadline:
      description: Only for a transactional key.
      schema: {$ref: "#/components/schemas/Deadline"}
  requestBodies:
    Value:
      description: The value, of at most 6 MiB. The content type is ignored.
      content:
        "*/*":
          schema: {type: string, format: binary}
  responses:
    Value:
      description: The value.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Flotilla-Commit-Ts: {$ref: "#/components/headers/Flotilla-Commit-Ts"}
        Flotilla-Ttl-Seconds: {$ref: "#/components/headers/Flotilla-Ttl-Seconds"}
        Flotilla-Deadline: {$ref: "#/components/headers/Flotilla-Deadline"}
      content:
        application/octet-stream:
          schema: {type: string, format: binary}
    NotModified:
      description: The value matches If-None-Match.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Flotilla-Commit-Ts: {$ref: "#/components/headers/Flotilla-Commit-Ts"}
        Flotilla-Ttl-Seconds: {$ref: "#/components/headers/Flotilla-Ttl-Seconds"}
        Flotilla-Deadline: {$ref: "#/components/headers/Flotilla-Deadline"}
    Written:
      description: The key has the value.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Flotilla-Commit-Ts: {$ref: "#/components/headers/Flotilla-Commit-Ts"}
    Incremented:
      description: The new value, in decimal text.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Flotilla-Commit-Ts: {$ref: "#/components/headers/Flotilla-Commit-Ts"}
        Flotilla-Ttl-Seconds: {$ref: "#/components/headers/Flotilla-Ttl-Seconds"}
        Flotilla-Deadline: {$ref: "#/components/headers/Flotilla-Deadline"}
      content:
        application/octet-stream:
          schema: {type: string, format: binary}
    Deleted:
      description: The key was deleted, or did not exist.
      headers:
        Flotilla-Commit-Ts: {$ref: "#/components/headers/Flotilla-Commit-Ts"}
    Error:
      description: |
        This attempt had no effect, unless the code is outcome_unknown. If a proxy or a library has
        repeated the request, an earlier attempt may have had one. After not_serving, the request may be sent to the other site.

        - 400: invalid_request, rejected
        - 401: permission_denied, if the token is missing or not valid
        - 403: permission_denied
        - 404: not_found, no_route
        - 405: no_route
        - 408: timeout, if the body arrives too slowly
        - 409: failed_precondition, wrong_data_kind, cluster_mismatch
        - 410: too_old
        - 412: failed_precondition, if If-Match or If-None-Match does not hold
        - 413: invalid_request, if a limit is exceeded
        - 415: invalid_request, if the body is compressed
        - 500: outcome_unknown
        - 503: unavailable, timeout, canceled, not_serving
      headers:
        Flotilla-Error-Code:
          required: true
          schema: {type: string}
        Flotilla-Promotion: {$ref: "#/components/headers/Flotilla-Promotion"}
        Retry-After:
          description: With status 503, the seconds to wait.
          schema: {type: integer}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
  schemas:
    Data:
      description: |
        A key or a value. A string stands for its UTF-8. A response uses base64 if the bytes are not UTF-8,
        or have control characters other than tabs and line ends.
      oneOf:
        - type: string
        - type: object
          required: [base64]
          additionalProperties: false
          properties:
            base64: {type: string, format: byte}
    ETag:
      description: A digest of the value, without quotes.
      type: string
      pattern: "^[0-9a-f]{32}$"
    TTL:
      description: The seconds after which a key expires. 0 means never.
      type: integer
      format: int64
      minimum: 0
    TimeLeft:
      description: The seconds until the deadline, rounded up. Absent if the key does not expire.
      type: integer
      format: int64
      minimum: 1
    Deadline:
      description: When the key expires, with milliseconds. A transactional key is readable until its deletion, soon afterwards.
      type: string
      format: date-time
    Delta:
      description: What an increment adds, which is 1 if it is absent.
      type: integer
      format: int64
    CommitTS:
      description: |
        The timestamp of the request's commit, or of the commit of a value that was read.
        Absent for raw keys, if nothing was written, and for a value that the request itself has written.
      type: string
      pattern: "^[0-9]+$"
    Position:
      description: A moment in the history of transactional keys, for since, at and unchanged_since.
      type: string
    Error:
      type: object
      required: [code, error]
      properties:
        code: {type: string}
        error: {type: string, description: A message for people.}
    Pair:
      type: object
      required: [key]
      properties:
        key: {$ref: "#/components/schemas/Data"}
        value: {$ref: "#/components/schemas/Data"}
        etag: {$ref: "#/components/schemas/ETag"}
        ttl_seconds: {$ref: "#/components/schemas/TimeLeft"}
        deadline: {$ref: "#/components/schemas/Deadline"}
        commit_ts: {$ref: "#/components/schemas/CommitTS"}
    DeletePrefixResponse:
      type: object
      required: [deleted]
      properties:
        deleted: {type: integer, format: int64, description: The number of keys.}
        commit_ts: {$ref: "#/components/schemas/CommitTS"}
    ScanResponse:
      type: object
      required: [pairs]
      properties:
        pairs:
          type: array
          items: {$ref: "#/components/schemas/Pair"}
        next_page_token: {type: string, description: Absent on the last page.}
        position: {$ref: "#/components/schemas/Position"}
    Operation:
      description: |
        A put needs value, and may have ttl_seconds. An increment needs a transactional key, and keeps its deadline.
        It may have delta, and ttl_seconds for a key that it creates.
        delete_range deletes transactional keys, and needs at least one of prefix, start and end. The others need key.
      type: object
      required: [op]
      additionalProperties: false
      properties:
        op: {type: string, enum: [get, put, delete, increment, delete_range]}
        key: {$ref: "#/components/schemas/Data"}
        value: {$ref: "#/components/schemas/Data"}
        ttl_seconds: {$ref: "#/components/schemas/TTL"}
        delta: {$ref: "#/components/schemas/Delta"}
        prefix: {$ref: "#/components/schemas/Data"}
        start: {$ref: "#/components/schemas/Data"}
        end: {$ref: "#/components/schemas/Data"}
    Operations:
      description: |
        A request may have 10,000 operations and conditions, with 7 MiB of keys and values in 16 MiB of JSON.
        Its ranges may have 50,000 keys.
      type: array
      nullable: true
      items: {$ref: "#/components/schemas/Operation"}
    Result:
      description: |
        A get has found, and value, etag and commit_ts if that is true. An increment has the new value and its etag.
        Both show when a transactional key expires, which is an estimate if the request itself has set the time to live.
        A put has etag, delete_range has deleted, and a delete has nothing.
      type: object
      properties:
        found: {type: boolean}
        value: {$ref: "#/components/schemas/Data"}
        etag: {$ref: "#/components/schemas/ETag"}
        ttl_seconds: {$ref: "#/components/schemas/TimeLeft"}
        deadline: {$ref: "#/components/schemas/Deadline"}
        commit_ts: {$ref: "#/components/schemas/CommitTS"}
        deleted: {type: integer, format: int64, description: The number of keys.}
    Results:
      description: One for each operation that ran.
      type: array
      items: {$ref: "#/components/schemas/Result"}
    BatchRequest:
      type: object
      additionalProperties: false
      properties:
        keyspace: {type: string}
        txn: {type: boolean}
        operations: {$ref: "#/components/schemas/Operations"}
    BatchResponse:
      type: object
      required: [results]
      properties:
        results: {$ref: "#/components/schemas/Results"}
        commit_ts: {$ref: "#/components/schemas/CommitTS"}
    Condition:
      description: |
        Has key, and exactly one of exists, value, etag, commit_ts and unchanged_since.
        In place of key, unchanged_since can have a range, whose prefix, start and end are all optional.
      type: object
      minProperties: 1
      maxProperties: 4
      additionalProperties: false
      properties:
        key: {$ref: "#/components/schemas/Data"}
        exists: {type: boolean}
        value: {$ref: "#/components/schemas/Data"}
        etag: {type: string, description: With or without quotes.}
        commit_ts: {type: string, pattern: "^[0-9]+$", description: "The value was committed at this time. With 0, the key is missing."}
        unchanged_since:
          type: string
          description: The same keys exist, with the same commit_ts, as at this time, which has the forms of the parameter at.
        prefix: {$ref: "#/components/schemas/Data"}
        start: {$ref: "#/components/schemas/Data"}
        end: {$ref: "#/components/schemas/Data"}
    TxnRequest:
      type: object
      additionalProperties: false
      properties:
        keyspace: {type: string}
        txn: {type: boolean}
        at: {type: string, minLength: 1, description: Like the parameter.}
        conditions:
          type: array
          nullable: true
          items: {$ref: "#/components/schemas/Condition"}
        success: {$ref: "#/components/schemas/Operations"}
        failure: {$ref: "#/components/schemas/Operations"}
    TxnResponse:
      type: object
      required: [succeeded, results, position]
      properties:
        succeeded: {type: boolean}
        results: {$ref: "#/components/schemas/Results"}
        position: {$ref: "#/components/schemas/Position"}
        commit_ts: {$ref: "#/components/schemas/CommitTS"}
    Event:
      description: |
        - put and delete change a key. The expiry of a transactional key is a delete.
        - reset means: forget the keys from start up to end, and take the contents that follow. An empty end is no bound.
        - commit ends a transaction.
        - resolved means that all changes up to position have been sent.
        - error has code and error.
      type: object
      required: [event]
      properties:
        event: {type: string, enum: [put, delete, reset, commit, resolved, error]}
        key: {$ref: "#/components/schemas/Data"}
        value: {$ref: "#/components/schemas/Data"}
        contents: {type: boolean, description: The put belongs to a reset.}
        commit_ts: {type: string, pattern: "^[0-9]+$"}
        expires_unix: {type: string, pattern: "^[0-9]+$", description: The deadline rounded up to Unix seconds.}
        deadline: {$ref: "#/components/schemas/Deadline"}
        start: {$ref: "#/components/schemas/Data"}
        end: {$ref: "#/components/schemas/Data"}
        position: {$ref: "#/components/schemas/Position"}
        code: {type: string}
        error: {type: string}
