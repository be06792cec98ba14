# The example shop, plus two streaming echo servers and a client that calls every component from inside the app.
components:
  web: {root: web, publish: true, health: {type: http, path: /health, interval: 1s}}
  api: {root: api, health: {type: http, path: /health, interval: 1s}}
  worker: {root: worker}
  sockets:
    root: streams
    kind: api
    command: python server.py sockets
    ports: [8080/websocket]
    publish: true
    health: {type: tcp, interval: 1s}
  calls:
    root: streams
    kind: api
    command: python server.py calls
    ports: [50051/grpc]
    publish: true
    health: {type: tcp, interval: 1s}
  inside:
    root: streams
    kind: worker
    command: >-
      python client.py http://api:8000/api/products http://api:8000/api/orders http://web:3000/health
      ws://sockets:8080/ grpc://calls:50051
    ports: []
    health: none
    needs: [web, api, sockets, calls]
