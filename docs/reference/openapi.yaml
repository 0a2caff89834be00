# Generated from the Go types by: SATL_TEST_UPDATE=1 go test ./api
openapi: 3.1.0
info:
  title: satld's own API
  version: "1"
  license: {name: BSD-2-Clause, identifier: BSD-2-Clause}
  description: >-
    satld serves these requests beside Docker's Engine API, on the same unix socket (/var/run/satl.sock).
    Durations in bodies are in nanoseconds. Later releases may add fields, and values of enums.
servers:
  - url: http://satl/satl/v1
security: [] # the permissions of the socket control access
paths:
  /apps:
    get:
      operationId: listApps
      tags: [apps]
      summary: List the applications, with their health
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/App'}
        default:
          $ref: '#/components/responses/Error'
  /apps/{app}:
    get:
      operationId: inspectApp
      tags: [apps]
      summary: Show the health of an application
      parameters:
        - name: app
          in: path
          required: true
          description: The name of an application.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/App'
        default:
          $ref: '#/components/responses/Error'
  /apps/{app}/health:
    get:
      operationId: checkApp
      tags: [apps]
      summary: Answer 200 if an application is healthy, and otherwise 503
      parameters:
        - name: app
          in: path
          required: true
          description: The name of an application.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/App'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/App'
        default:
          $ref: '#/components/responses/Error'
    head:
      operationId: checkAppHead
      tags: [apps]
      summary: Answer 200 if an application is healthy, and otherwise 503
      parameters:
        - name: app
          in: path
          required: true
          description: The name of an application.
          schema: {type: string}
      responses:
        "200":
          description: OK
        "503":
          description: Service Unavailable
        default:
          description: An error
    options:
      operationId: checkAppOptions
      tags: [apps]
      summary: Answer 200 if an application is healthy, and otherwise 503
      parameters:
        - name: app
          in: path
          required: true
          description: The name of an application.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/App'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/App'
        default:
          $ref: '#/components/responses/Error'
  /availability:
    get:
      operationId: availability
      tags: [availability]
      summary: Show when services were up
      parameters:
        - name: since
          in: query
          description: A duration, or a time in RFC 3339. The default is 24h.
          schema: {type: string}
        - name: service
          in: query
          description: Selects a service by name.
          schema: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Availability'
        default:
          $ref: '#/components/responses/Error'
  /health/explain:
    post:
      operationId: explainHealth
      tags: [health]
      summary: Show the effective healthcheck of a spec, and store nothing
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ServiceSpec'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Explanation'
        default:
          $ref: '#/components/responses/Error'
  /incidents:
    get:
      operationId: listIncidents
      tags: [incidents]
      summary: List the incidents
      parameters:
        - name: since
          in: query
          description: A duration, or a time in RFC 3339. The default is 24h.
          schema: {type: string}
        - name: service
          in: query
          description: Selects a service, stack or node by name.
          schema: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Incidents'
        default:
          $ref: '#/components/responses/Error'
  /nodes/{node}/drain:
    get:
      operationId: inspectDrain
      tags: [nodes]
      summary: Show the progress of a drain
      parameters:
        - name: node
          in: path
          required: true
          description: A hostname, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeDrain'
        default:
          $ref: '#/components/responses/Error'
    post:
      operationId: drainNode
      tags: [nodes]
      summary: Start a drain
      parameters:
        - name: node
          in: path
          required: true
          description: A hostname, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/DrainNode'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeDrain'
        default:
          $ref: '#/components/responses/Error'
  /nodes/{node}/ready:
    post:
      operationId: setNodeReady
      tags: [nodes]
      summary: Let the tasks of a node return to traffic
      parameters:
        - name: node
          in: path
          required: true
          description: A hostname, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /nodes/{node}/unready:
    post:
      operationId: setNodeUnready
      tags: [nodes]
      summary: Withdraw all tasks of a node from traffic
      parameters:
        - name: node
          in: path
          required: true
          description: A hostname, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /notifications:
    get:
      operationId: inspectNotifications
      tags: [notifications]
      summary: Show the receivers, their last calls, the mutes and the open alarms
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Notifications'
        default:
          $ref: '#/components/responses/Error'
  /notifications/heartbeat:
    delete:
      operationId: removeHeartbeat
      tags: [notifications]
      summary: Remove the heartbeat
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
    put:
      operationId: setHeartbeat
      tags: [notifications]
      summary: Set the heartbeat
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Heartbeat'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /notifications/mutes:
    delete:
      operationId: unmute
      tags: [notifications]
      summary: End mutes
      parameters:
        - name: service
          in: query
          description: Selects a service or stack. Without it, all mutes end.
          schema: {type: array, items: {type: string}}
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
    post:
      operationId: mute
      tags: [notifications]
      summary: Hold alarms back for a time
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MuteRequest'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /notifications/test:
    post:
      operationId: testNotifications
      tags: [notifications]
      summary: Call both receivers once
      description: The status is 200 even if a call fails.
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Deliveries'
        default:
          $ref: '#/components/responses/Error'
  /notifications/webhook:
    delete:
      operationId: removeWebhook
      tags: [notifications]
      summary: Remove the webhook
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
    put:
      operationId: setWebhook
      tags: [notifications]
      summary: Set the webhook
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Webhook'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /ports/{port}/{protocol}/health:
    get:
      operationId: checkPort
      tags: [ports]
      summary: Answer 200 if this node serves a port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
        - name: protocol
          in: path
          required: true
          description: tcp, udp or sctp.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        default:
          $ref: '#/components/responses/Error'
    head:
      operationId: checkPortHead
      tags: [ports]
      summary: Answer 200 if this node serves a port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
        - name: protocol
          in: path
          required: true
          description: tcp, udp or sctp.
          schema: {type: string}
      responses:
        "200":
          description: OK
        "503":
          description: Service Unavailable
        default:
          description: An error
    options:
      operationId: checkPortOptions
      tags: [ports]
      summary: Answer 200 if this node serves a port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
        - name: protocol
          in: path
          required: true
          description: tcp, udp or sctp.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        default:
          $ref: '#/components/responses/Error'
  /ports/{port}/health:
    get:
      operationId: checkTCPPort
      tags: [ports]
      summary: Answer 200 if this node serves a TCP port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        default:
          $ref: '#/components/responses/Error'
    head:
      operationId: checkTCPPortHead
      tags: [ports]
      summary: Answer 200 if this node serves a TCP port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
      responses:
        "200":
          description: OK
        "503":
          description: Service Unavailable
        default:
          description: An error
    options:
      operationId: checkTCPPortOptions
      tags: [ports]
      summary: Answer 200 if this node serves a TCP port, and otherwise 503
      parameters:
        - name: port
          in: path
          required: true
          description: 'The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.'
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PortHealth'
        default:
          $ref: '#/components/responses/Error'
  /reload:
    post:
      operationId: reload
      tags: [reload]
      summary: Apply changes of this node's configuration file
      description: The status is 409 if a setting is not in effect afterwards.
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /routing:
    get:
      operationId: routing
      tags: [routing]
      summary: Show whether the packet filters and gateways hold the rules of services
      parameters:
        - name: service
          in: query
          description: Selects a service. One that does not exist has no obstacles.
          schema: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Routing'
        default:
          $ref: '#/components/responses/Error'
  /routing/ca:
    get:
      operationId: routeCA
      tags: [routing]
      summary: Show the CA that signs the private host names of routes
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RouteCA'
        default:
          $ref: '#/components/responses/Error'
  /secrets/find:
    post:
      operationId: findSecrets
      tags: [secrets]
      summary: Show where texts quote some secrets, in order to mask them
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SecretSearch'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/SecretQuotes'}
        default:
          $ref: '#/components/responses/Error'
  /secrets/match:
    post:
      operationId: matchSecrets
      tags: [secrets]
      summary: List those of some secrets that have a given content
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SecretMatch'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {type: string}
        default:
          $ref: '#/components/responses/Error'
  /services/{service}:
    get:
      operationId: inspectService
      tags: [services]
      summary: Show the effective healthcheck, the restart budget and the update
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Service'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/health:
    get:
      operationId: serviceHealth
      tags: [services]
      summary: Show the health of each task
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/health/try:
    post:
      operationId: tryProbes
      tags: [services]
      summary: Run the probes once
      description: The status is 200 even if a probe fails.
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/TryProbes'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Trial'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/history:
    get:
      operationId: serviceHistory
      tags: [services]
      summary: Show the last hour of probe results, CPU, memory and deploys
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/History'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/preview:
    post:
      operationId: previewUpdate
      tags: [services]
      summary: Show what an update would change, and store nothing
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ServiceSpec'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Preview'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/promote:
    post:
      operationId: promoteCanaries
      tags: [services]
      summary: Promote the canaries
      description: The status is 409 if they cannot be promoted.
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/revisions:
    get:
      operationId: listRevisions
      tags: [services]
      summary: List the revisions, oldest first
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/Revision'}
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/rollback:
    post:
      operationId: rollBackService
      tags: [services]
      summary: Roll back to a revision
      description: The status is 404 if satld no longer has the revision, and 409 if it is the current one.
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RollbackService'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServiceUpdateResponse'
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/run:
    post:
      operationId: runCommand
      tags: [services]
      summary: Run a one-off command
      description: After status 101, both sides send the frames that docs/reference/api.md describes.
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
        - name: Connection
          in: header
          required: true
          description: Must be Upgrade.
          schema: {type: string}
        - name: Upgrade
          in: header
          required: true
          description: Must be tcp.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RunCommand'
      responses:
        "101":
          description: Switching Protocols
        default:
          $ref: '#/components/responses/Error'
  /services/{service}/versions:
    get:
      operationId: listVersions
      tags: [services]
      summary: List the versions, and why rollouts failed
      parameters:
        - name: service
          in: path
          required: true
          description: A name, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Versions'
        default:
          $ref: '#/components/responses/Error'
  /shutdown:
    get:
      operationId: inspectShutdown
      tags: [shutdown]
      summary: Show the progress of this node's shutdown
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ShutdownProgress'
        default:
          $ref: '#/components/responses/Error'
    post:
      operationId: shutDown
      tags: [shutdown]
      summary: Prepare this node for a reboot
      description: The response comes once all containers have stopped.
      parameters:
        - name: timeout
          in: query
          description: The time limit, such as 75s. It must be 10s or more.
          schema: {type: string}
        - name: notice
          in: query
          description: The time that load balancers get to notice the shutdown, such as 8s.
          schema: {type: string}
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /stacks/{stack}/deploy:
    post:
      operationId: deployStack
      tags: [stacks]
      summary: Create, update and remove services in one transaction
      description: Each service needs the label com.docker.stack.namespace, with the stack's name.
      parameters:
        - name: stack
          in: path
          required: true
          description: The name of a stack.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/DeployStack'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/StackDeployed'
        default:
          $ref: '#/components/responses/Error'
  /stacks/{stack}/deploys:
    post:
      operationId: startDeploy
      tags: [stacks]
      summary: Have the leader deploy services in the order of their dependencies
      description: Each service needs the label com.docker.stack.namespace, with the stack's name.
      parameters:
        - name: stack
          in: path
          required: true
          description: The name of a stack.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/StartDeploy'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DeployStarted'
        default:
          $ref: '#/components/responses/Error'
  /stacks/{stack}/deploys/{deploy}:
    get:
      operationId: inspectDeploy
      tags: [stacks]
      summary: Return a running deploy, or one of the last ten
      parameters:
        - name: stack
          in: path
          required: true
          description: The name of a stack.
          schema: {type: string}
        - name: deploy
          in: path
          required: true
          description: The ID of a deploy.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DeployStatus'
        default:
          $ref: '#/components/responses/Error'
  /stacks/{stack}/releases:
    get:
      operationId: listReleases
      tags: [stacks]
      summary: List the releases, oldest first
      parameters:
        - name: stack
          in: path
          required: true
          description: The name of a stack.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/Release'}
        default:
          $ref: '#/components/responses/Error'
  /stacks/{stack}/rollback:
    post:
      operationId: rollBackStack
      tags: [stacks]
      summary: Return all services to an earlier release
      parameters:
        - name: stack
          in: path
          required: true
          description: The name of a stack.
          schema: {type: string}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RollbackStack'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/StackRolledBack'
        default:
          $ref: '#/components/responses/Error'
  /stacks/check:
    post:
      operationId: checkStack
      tags: [stacks]
      summary: Check that networks and services can be created, and store nothing
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Stack'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /stacks/warnings:
    post:
      operationId: stackWarnings
      tags: [stacks]
      summary: List the warnings about a stack's services, and store nothing
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Stack'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/StackWarnings'
        default:
          $ref: '#/components/responses/Error'
  /status:
    get:
      operationId: status
      tags: [status]
      summary: Show which services are broken, since when and why
      parameters:
        - name: service
          in: query
          description: Selects a service, or the services of a stack.
          schema: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Status'
        default:
          $ref: '#/components/responses/Error'
  /swarm/backup:
    get:
      operationId: backUp
      tags: [swarm]
      summary: Back up the cluster
      description: An unencrypted backup is a tar archive, and has the header Satl-Warning.
      responses:
        "200":
          description: OK
          content:
            application/octet-stream: {}
            application/x-tar: {}
        default:
          $ref: '#/components/responses/Error'
    post:
      operationId: backUpWithPassphrase
      tags: [swarm]
      summary: Back up the cluster with a passphrase
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BackupRequest'
      responses:
        "200":
          description: OK
          content:
            application/octet-stream: {}
            application/x-tar: {}
        default:
          $ref: '#/components/responses/Error'
  /tasks/{task}/ready:
    post:
      operationId: setTaskReady
      tags: [tasks]
      summary: Let a task return to traffic
      parameters:
        - name: task
          in: path
          required: true
          description: A name such as web.1, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /tasks/{task}/signal:
    post:
      operationId: signalTask
      tags: [tasks]
      summary: Send a signal to a task on any node
      description: The status is 409 if the task does not run.
      parameters:
        - name: task
          in: path
          required: true
          description: A name such as web.1, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/TaskSignal'
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /tasks/{task}/stop-override:
    post:
      operationId: overrideTaskStop
      tags: [tasks]
      summary: Change for a while how a task would be stopped
      description: A stop that has begun can only get shorter.
      parameters:
        - name: task
          in: path
          required: true
          description: A name such as web.1, an ID or a unique prefix of an ID.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/StopOverride'
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /tasks/{task}/top:
    get:
      operationId: listTaskProcesses
      tags: [tasks]
      summary: List the processes of a task on any node
      parameters:
        - name: task
          in: path
          required: true
          description: A name such as web.1, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Processes'
        default:
          $ref: '#/components/responses/Error'
  /tasks/{task}/unready:
    post:
      operationId: setTaskUnready
      tags: [tasks]
      summary: Withdraw a task from traffic
      parameters:
        - name: task
          in: path
          required: true
          description: A name such as web.1, an ID or a unique prefix of an ID.
          schema: {type: string}
      responses:
        "200":
          description: OK
        default:
          $ref: '#/components/responses/Error'
  /volumes:
    get:
      operationId: listVolumes
      tags: [volumes]
      summary: List the volumes of all nodes, with their users
      description: A worker knows only its own volumes.
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/Volume'}
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}:
    delete:
      operationId: removeVolume
      tags: [volumes]
      summary: Remove a volume
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
        - name: force
          in: query
          description: If it is true, a missing volume is no error, and no leader needs to agree.
          schema: {type: string}
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
    get:
      operationId: inspectVolume
      tags: [volumes]
      summary: Show a volume in Docker's format
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DockerVolume'
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/clone:
    post:
      operationId: cloneVolume
      tags: [volumes]
      summary: Copy a volume or a snapshot to a new volume
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CloneVolume'
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Volume'
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/export:
    get:
      operationId: exportVolume
      tags: [volumes]
      summary: Return the files as a tar archive
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
        - name: snapshot
          in: query
          description: Selects a snapshot instead of the present data.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/x-tar: {}
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/import:
    post:
      operationId: importVolume
      tags: [volumes]
      summary: Create a volume from a tar archive
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: The node that gets the volume.
          schema: {type: string}
        - name: label
          in: query
          description: A label, as KEY=VALUE.
          schema: {type: array, items: {type: string}}
        - name: option
          in: query
          description: A driver option, as KEY=VALUE.
          schema: {type: array, items: {type: string}}
      requestBody:
        required: true
        content:
          application/x-tar: {}
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Volume'
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/move:
    post:
      operationId: moveVolume
      tags: [volumes]
      summary: Move a volume to another node
      description: The response has a JSON object on each line. The last one has Done or Error. If you disconnect before the volume has moved, it stays where it was.
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MoveVolume'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/VolumeProgress'
              x-json-lines: true
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/rollback:
    post:
      operationId: rollBackVolume
      tags: [volumes]
      summary: Return a volume to a snapshot
      description: The response has a JSON object on each line. The last one has Done or Error.
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RollbackVolume'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/VolumeProgress'
              x-json-lines: true
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/snapshots:
    get:
      operationId: listSnapshots
      tags: [volumes]
      summary: List the snapshots
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/VolumeSnapshot'}
        default:
          $ref: '#/components/responses/Error'
    post:
      operationId: takeSnapshot
      tags: [volumes]
      summary: Take a snapshot
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SnapshotVolume'
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/VolumeSnapshot'
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/snapshots/{snapshot}:
    delete:
      operationId: removeSnapshot
      tags: [volumes]
      summary: Remove a snapshot
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: snapshot
          in: path
          required: true
          description: The name of a snapshot.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
  /volumes/{volume}/update:
    post:
      operationId: updateVolume
      tags: [volumes]
      summary: Change labels and options
      parameters:
        - name: volume
          in: path
          required: true
          description: The name of a volume.
          schema: {type: string}
        - name: node
          in: query
          description: Selects a node, if several have a volume of that name.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/UpdateVolume'
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Volume'
        default:
          $ref: '#/components/responses/Error'
components:
  responses:
    Error:
      description: The request is invalid (400), its object does not exist (404) or is in the wrong state (409), satld has failed (500) or lacks the feature (501), or it needs a manager, a leader or another node (503).
      content:
        application/json:
          schema:
            $ref: '#/components/schemas/ErrorResponse'
  schemas:
    Advice:
      type: array
      description: Advice is what to try, in order.
      items: {$ref: '#/components/schemas/AdviceStep'}
    AdviceStep:
      type: object
      description: AdviceStep is a part of some advice.
      required: [Text]
      properties:
        Edit:
          $ref: '#/components/schemas/Edit'
        Text:
          type: string
          description: Text is whole sentences. Before an Edit, the last one lacks its end, as in "Raise the limit".
    Answer:
      type: object
      description: 'Answer is a response that did not pass: an HTTP response, what a command printed, or what was wrong with TLS or gRPC.'
      properties:
        body:
          type: string
          description: 'only if the task itself answered: valid UTF-8, the first 512 bytes'
        content_type:
          type: string
        exit_code:
          type: integer
          format: int64
        outcome:
          type: string
          description: Outcome is set if neither a status nor an exit code says why it failed. Output then does.
        output:
          type: string
          description: valid UTF-8, the first 512 bytes
        status:
          type: integer
          format: int64
        text:
          type: string
          description: the text of an HTML page in Body or Output (PageText), or the end of a longer output
    Answerer:
      type: string
      description: Answerer is who answered a probe.
      enum: [application, intermediary, nothing, unknown]
    App:
      type: object
      description: App is the health of an application. GET /satl/v1/apps returns a list of them, GET /satl/v1/apps/{name} and /satl/v1/apps/{name}/health a single one.
      required: [Name, Healthy, Rule, Gated, Checked]
      properties:
        Checked:
          type: string
          format: date-time
          description: zero before the first pass
        Gated:
          type: boolean
          description: its containers are judged, because it opted in; others are always healthy
        Healthy:
          type: boolean
        Name:
          type: string
        Rule:
          type: string
          description: the rule that decided; it never quotes the application
    Availability:
      type: object
      description: Availability is the response of GET /satl/v1/availability. The parameter "since" is a duration or a time in RFC 3339, and 24h by default. Each parameter "service" selects a service by name.
      required: [At, Since, Services]
      properties:
        At:
          type: string
          format: date-time
          description: the daemon's clock
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Timeline'}}, {type: "null"}]
        Since:
          type: string
          format: date-time
        Warnings:
          type: array
          description: why recent incidents may be missing
          items: {type: string}
    Backoff:
      type: object
      description: Backoff is how the restart delay grows.
      required: [Delay, Max, ResetAfter]
      properties:
        Delay:
          $ref: '#/components/schemas/Duration'
          description: after the first failure
        Max:
          $ref: '#/components/schemas/Duration'
        ResetAfter:
          $ref: '#/components/schemas/Duration'
          description: how long a task must run for the delay to begin again
    BackupRequest:
      type: object
      description: BackupRequest is the body of POST /satl/v1/swarm/backup, and optional.
      properties:
        Passphrase:
          type: string
          description: encrypts the backup; "" selects the cluster's unlock key, if it has one
    Bounds:
      type: object
      description: Bounds holds detection times, computed from the settings. OutOfPool and Replaced are worst cases.
      required: [Sustained, OutOfPool, OutOfPoolText, Replaced, ReplacedText, FirstPass, StartFailed, Drain, DrainBound]
      properties:
        Drain:
          $ref: '#/components/schemas/Duration'
          description: between withdrawal from traffic and a planned stop
        DrainBound:
          $ref: '#/components/schemas/Duration'
          description: the longest drain; above Drain if it lasts while clients use the task
        Early:
          type: boolean
          description: a task that listens is probed before FirstPass
        FirstPass:
          $ref: '#/components/schemas/Duration'
          description: until a task that is ready immediately gets traffic
        OutOfPool:
          $ref: '#/components/schemas/Duration'
          description: until a task that stops responding is out of traffic
        OutOfPoolText:
          type: string
          description: '"3 x (5 + 3) + 10 + 5 = 39 s"'
        Replaced:
          $ref: '#/components/schemas/Duration'
          description: 'until that task has been stopped, to be replaced; 0: never'
        ReplacedText:
          type: string
        StartFailed:
          $ref: '#/components/schemas/Duration'
          description: 'until a start that never passes has failed; 0: never'
        Sustained:
          $ref: '#/components/schemas/Duration'
          description: how long a task must fail until it leaves traffic
    Budget:
      type: object
      description: Budget is the restart budget of a service.
      required: [Condition, MaxAttempts, Window, Delay, Exhausted, Text, Slots]
      properties:
        Condition:
          type: string
          description: '"any", "on-failure", "none"'
        Delay:
          $ref: '#/components/schemas/Duration'
        Exhausted:
          type: boolean
        MaxAttempts:
          type: integer
          format: int64
          description: '0: no limit'
        Slots:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/SlotBudget'}}, {type: "null"}]
        Text:
          type: string
          description: '"restart budget exhausted (3/3 in 1m0s): slot 2"'
        Window:
          $ref: '#/components/schemas/Duration'
          description: '0: all attempts since the last change of the spec count'
    Canaries:
      type: object
      description: Canaries is the state of the canaries of an update.
      required: [Standby, Wanted, Healthy]
      properties:
        Healthy:
          type: integer
          format: int64
        HealthySince:
          type: string
          format: date-time
          description: since when all have passed every probe
        PromoteAt:
          type: string
          format: date-time
          description: when they are promoted automatically if they stay healthy
        Standby:
          type: boolean
          description: they get no traffic until they are promoted
        Wanted:
          type: integer
          format: int64
    CanaryPolicy:
      type: object
      description: CanaryPolicy is how updates use canaries.
      required: [Count, Standby, PromoteAfter]
      properties:
        Count:
          type: integer
          format: int64
          description: '0: one in each slot'
        PromoteAfter:
          $ref: '#/components/schemas/Duration'
          description: '0: they wait for an operator'
        Standby:
          type: boolean
          description: they get no traffic until they are promoted
    Cause:
      type: object
      description: Cause is why an Incident happened. The first one of a deploy says what has changed.
      required: [Text]
      properties:
        Facts:
          $ref: '#/components/schemas/Facts'
        Problem:
          $ref: '#/components/schemas/ProblemKind'
        Reason:
          $ref: '#/components/schemas/Reason'
          description: an earlier release has recorded none
        TaskID:
          type: string
          description: the first task that had it
        Text:
          type: string
    CloneVolume:
      type: object
      description: CloneVolume is the request of POST /satl/v1/volumes/{name}/clone.
      properties:
        Name:
          type: string
          description: of the new volume
        Snapshot:
          type: string
          description: '"" is the present data'
    ClusterVolume:
      type: object
      description: As in Docker's Engine API.
      additionalProperties: {}
    Compute:
      type: object
      description: Compute is the state of a task and how often its slot was restarted, or why they are unavailable.
      required: [restarts]
      properties:
        crashed:
          type: boolean
          description: it has ended without a signal from satld
        exit_code:
          type: integer
          format: int64
        node_short:
          type: boolean
          description: the kills were for its node's memory, and not at its own limit
        oom_killed:
          type: boolean
        oom_kills:
          type: integer
          format: int64
          description: its processes that were killed for memory while it ran on
        restarts:
          type: integer
          format: int64
        state:
          type: string
          description: '"running", "exited"'
        unavailable:
          type: string
          description: why the other fields are not known
    Console:
      type: object
      description: Console is the end of a task's output.
      required: [lines, truncated]
      properties:
        after_stderr:
          type: integer
          format: int64
          description: AfterStderr is how many lines of stdout arrived just after the last one of stderr. The streams are separate pipes, so they may have been written before it.
        lines:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: oldest first; valid UTF-8
        note:
          type: string
          description: why Lines is empty
        truncated:
          type: boolean
    Defect:
      type: object
      description: Defect is why a program cannot be executed.
      required: [kind, program]
      properties:
        detail:
          type: string
        kind:
          $ref: '#/components/schemas/DefectKind'
        program:
          type: string
    DefectKind:
      type: string
      description: |-
        DefectKind classifies a Defect. The list says what the defect's detail is.

        - `unsplit`: the program's name includes its arguments
        - `assignment`: NAME=VALUE is in the place of the program
        - `not-executable`: the mode
        - `no-interpreter`: its path
        - `no-loader`: its path
        - `no-library`: its name
        - `other-processor`: which
        - `other-system`: which
      enum: [missing, unsplit, assignment, not-a-file, not-executable, crlf, byte-order-mark, no-interpreter, no-loader, no-library, other-processor, other-system, unknown-format]
    Deliveries:
      type: object
      description: Deliveries has the outcome of the last calls. It is the response of POST /satl/v1/notifications/test.
      properties:
        Heartbeat:
          $ref: '#/components/schemas/Delivery'
        Webhook:
          $ref: '#/components/schemas/Delivery'
    Delivery:
      type: object
      description: Delivery is the outcome of a call to a receiver.
      required: [At]
      properties:
        At:
          type: string
          format: date-time
        Error:
          type: string
          description: it quotes no part of the URL
        FailingSince:
          type: string
          format: date-time
    Deploy:
      type: object
      description: Deploy is the start of a version of a service.
      required: [At, Version, Image]
      properties:
        At:
          type: string
          format: date-time
        Image:
          type: string
        Version:
          type: integer
          format: int64
          description: as Version.Index of `service inspect`
    DeployItem:
      type: object
      description: DeployItem is a service of a deploy.
      required: [Name, Written]
      properties:
        Awaits:
          type: array
          description: the services that it is written after
          items: {type: string}
        ID:
          type: string
        Name:
          type: string
        Problem:
          $ref: '#/components/schemas/Problem'
        Remove:
          type: boolean
        Result:
          $ref: '#/components/schemas/DeployResult'
        Text:
          type: string
        Written:
          type: boolean
          description: or removed
    DeployMark:
      type: object
      description: DeployMark is a deploy on a Timeline.
      required: [At, Revision, Outcome]
      properties:
        At:
          type: string
          format: date-time
        Outcome:
          $ref: '#/components/schemas/Outcome'
        Revision:
          type: integer
          format: int64
        Rollback:
          type: boolean
    DeployResult:
      type: string
      description: |-
        DeployResult is how far the deploy of a service has come.

        - `skipped`: it was not written
        - `holding`: at its canaries
        - `scheduled`: a cron job that the deploy did not start
      enum: [skipped, pending, timed out, failed, serving, holding, completed, scheduled]
    DeployStack:
      type: object
      description: DeployStack is the body of POST /satl/v1/stacks/{name}/deploy, which writes all of its services or none, and responds with a StackDeployed. A deploy that waits for a migration sends one request for each step. StartDeploy needs only one.
      properties:
        Deploy:
          type: string
          description: Deploy is "" in the first step, and then that of its response. The status is 409 if another deploy has come between.
        Failed:
          type: array
          description: those of earlier steps that the client has given up on
          items: {type: string}
        File:
          type: string
          description: File is the path of the Compose file on the client's machine. It tells projects with the same name apart.
        Later:
          type: array
          description: those of the steps to come
          items: {type: string}
        Missing:
          type: array
          description: Missing has the directories beside the Compose file that it mounts, and that the client lacks. The daemon creates those again that its own tasks have used, unless their disk is not mounted.
          items: {type: string}
        OneOff:
          type: array
          description: those whose end a later step waits for
          items: {type: string}
        Remove:
          type: array
          description: names of services, like the rest
          items: {type: string}
        Services:
          type: array
          items: {$ref: '#/components/schemas/DeployedService'}
    DeployStarted:
      type: object
      description: DeployStarted is the result of a StartDeploy.
      required: [ID, State, Services, Warnings]
      properties:
        Descriptions:
          type: object
          description: as in StackDeployed
          additionalProperties: {type: string}
        ID:
          type: string
        Notes:
          type: array
          description: about services that it leaves as they are
          items: {type: string}
        Reason:
          type: string
          description: what has superseded it, or why it was not undone
        Release:
          type: integer
          format: int64
          description: the one that it has made or retries
        Returns:
          type: integer
          format: int64
          description: the release that it returns to
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/DeployItem'}}, {type: "null"}]
        State:
          $ref: '#/components/schemas/DeployState'
        Undo:
          type: string
          description: the ID of the deploy that undoes this one
        WarningDetails:
          type: array
          description: WarningDetails has the same warnings as data, in the same order. Releases up to 0.7.0 leave it out.
          items: {$ref: '#/components/schemas/Warning'}
        Warnings:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: about the services' specs, as a deploy would print them
    DeployState:
      type: string
      description: |-
        DeployState says whether the leader still works on a deploy.

        - `done`: all services are written and, if it is atomic, have succeeded
        - `superseded`: another command has changed one of its services
      enum: [running, done, failed, superseded]
    DeployStatus:
      type: object
      description: DeployStatus is the state of a deploy or rollback that the leader carries out. GET /satl/v1/stacks/{name}/deploys/{id} returns it.
      required: [ID, State, Services]
      properties:
        ID:
          type: string
        Notes:
          type: array
          description: about services that it leaves as they are
          items: {type: string}
        Reason:
          type: string
          description: what has superseded it, or why it was not undone
        Release:
          type: integer
          format: int64
          description: the one that it has made or retries
        Returns:
          type: integer
          format: int64
          description: the release that it returns to
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/DeployItem'}}, {type: "null"}]
        State:
          $ref: '#/components/schemas/DeployState'
        Undo:
          type: string
          description: the ID of the deploy that undoes this one
    DeployedService:
      type: object
      description: DeployedService is a service to create or update.
      properties:
        RegistryAuth:
          type: string
          description: as in the header X-Registry-Auth
        Spec:
          $ref: '#/components/schemas/ServiceSpec'
    Diagnosis:
      type: object
      description: Diagnosis says whether a service is broken, since when and why.
      required: [ID, Name, Image, Version, State, Since, Serving, Stable, Desired, Summary, Restarts]
      properties:
        Also:
          $ref: '#/components/schemas/Problem'
          description: Also is the problem of another task that fails for another cause. It is among the Notes too.
        Canaries:
          $ref: '#/components/schemas/Canaries'
          description: Canaries is set while an update waits for them. They count as Serving only up to Desired.
        Description:
          type: string
          description: Description says in one line how updates treat the service and where its data keeps it, and why. A manager sets it only for selected services.
        Desired:
          type: integer
          format: int64
        Exhausted:
          type: boolean
          description: a slot gets no more tasks, because its budget is spent
        ID:
          type: string
        Idle:
          $ref: '#/components/schemas/Idle'
          description: Idle is set if it is healthy without a task.
        Image:
          type: string
        Job:
          type: boolean
          description: it runs to completion; Serving, Stable and Desired are 0
        LastFailure:
          $ref: '#/components/schemas/Problem'
          description: LastFailure is why the last task failed, however long ago. It is set only for selected services, and after a rollback.
        Name:
          type: string
        Needs:
          type: array
          description: the services that it requires or starts after
          items: {type: string}
        NextRun:
          type: string
          format: date-time
          description: NextRun is when the schedule of a cron job starts it next. It is in the past while that run waits for the previous one.
        Notes:
          type: array
          description: a healthy service can have them too
          items: {$ref: '#/components/schemas/Note'}
        OutageSince:
          type: string
          format: date-time
          description: OutageSince is set while a service that has served has no serving task, unless the user has stopped it. A minute later it is down. Tasks that fail soon after their start do not end it. Once two in a row have failed their probes, it stays set while the next is young.
        Ports:
          type: array
          description: Ports are the published ones, such as "*:8080->80/tcp". Consecutive ones are joined into a range.
          items: {type: string}
        Probed:
          type: boolean
          description: Probed means that it has a probe, so a task that runs is ready.
        Problem:
          $ref: '#/components/schemas/Problem'
          description: Problem is why tasks do not serve. A broken service has one. So has one that is updating while the probes of a new task fail, which may still be a slow start.
        Restarts:
          type: integer
          format: int64
          description: tasks that were replaced after a failure since the spec changed
        RestartsLeft:
          type: integer
          format: int64
          description: RestartsLeft is the smallest budget that any slot has left. It is absent without a limit.
        Rollout:
          $ref: '#/components/schemas/Rollout'
          description: the last update, if there was one
        Routes:
          type: array
          description: Routes are URLs, such as "https://shop.example.com".
          items: {type: string}
        Serving:
          type: integer
          format: int64
          description: tasks that get traffic on their own merit, so not by failing open
        Since:
          type: string
          format: date-time
          description: when it entered State
        Stable:
          type: integer
          format: int64
          description: those of them that are not part of a crash loop
        Stack:
          type: string
        State:
          $ref: '#/components/schemas/State'
        Step:
          $ref: '#/components/schemas/Step'
          description: Step is what its start, its rollout or its job waits for. It is set only for selected services.
        Summary:
          type: string
          description: 'one line: the cause of Problem, or else the progress'
        Verdict:
          $ref: '#/components/schemas/Verdict'
          description: Verdict is that on its current revision. A manager sets it only for selected services.
        Version:
          type: integer
          format: int64
          description: as Version.Index of `service inspect`
    Disk:
      type: object
      description: Disk is the space of a volume or of the state directory at one moment.
      required: [free]
      properties:
        free:
          type: integer
          format: int64
        inodes:
          type: boolean
          description: Inodes reports whether Level is due to the number of files.
        level:
          $ref: '#/components/schemas/SpaceLevel'
        size:
          type: integer
          format: int64
          description: in bytes; 0 if it is not known
        volume:
          type: string
          description: '"" is the state directory'
    DockerVolume:
      type: object
      description: As in Docker's Engine API.
      required: [Driver, Labels, Mountpoint, Name, Options, Scope]
      properties:
        ClusterVolume:
          $ref: '#/components/schemas/ClusterVolume'
        CreatedAt:
          type: string
        Driver:
          type: string
        Labels:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
        Mountpoint:
          type: string
        Name:
          type: string
        Options:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
        Scope:
          type: string
        Status:
          type: object
          additionalProperties: {}
        UsageData:
          $ref: '#/components/schemas/UsageData'
    DrainNode:
      type: object
      description: DrainNode is the body of POST /nodes/NAME/drain.
      properties:
        Deadline:
          $ref: '#/components/schemas/Duration'
          description: Deadline, if set, replaces the node's label satl.drain.deadline.
    DrainState:
      type: string
      description: |-
        DrainState is the state of a node's drain.

        - `none`: the node is active or paused
        - `draining`: tasks have yet to end
        - `drained`: all tasks have ended
        - `unknown`: the node is down, and has not reported the end of its tasks
      enum: [none, draining, drained, unknown]
    DrainStep:
      type: string
      description: 'DrainStep is how far a task has come in leaving its node: "waiting" for its turn, "moving", "staying" until the others have left, "finishing" its job, "stopping", or "vacant" if it has ended without a running successor.'
      enum: [waiting, moving, staying, finishing, stopping, vacant]
    DrainTask:
      type: object
      description: DrainTask is a task of a drained node.
      required: [ID, Name, Step]
      properties:
        Detail:
          type: string
        ID:
          type: string
        Name:
          type: string
          description: '"web.1"'
        Step:
          $ref: '#/components/schemas/DrainStep'
    Duration:
      type: integer
      format: int64
      description: A duration in nanoseconds.
    Edit:
      type: object
      description: Edit is a change to the settings of a service.
      required: [Service]
      properties:
        Flags:
          type: array
          description: of `satl service update`
          items: {type: string}
        Remove:
          type: array
          description: keys and labels that the file may have, such as "mem_limit"
          items: {type: string}
        Service:
          type: string
          description: its name, or its key in the file
        Set:
          type: array
          items: {$ref: '#/components/schemas/FileEntry'}
    ErrorResponse:
      type: object
      description: ErrorResponse is the body of an error of the API.
      required: [message]
      properties:
        Refusal:
          $ref: '#/components/schemas/Refusal'
          description: Refusal is there if the error is about a part of a stack or a Compose project.
        message:
          type: string
    Evidence:
      type: object
      description: Evidence explains a failed deploy.
      required: [probe_sequence, last, answered_by, compute, console, ended_early]
      properties:
        answered_by:
          $ref: '#/components/schemas/Answerer'
          description: AnsweredBy is who gave the last answer.
        compute:
          anyOf: [{$ref: '#/components/schemas/Compute'}, {type: "null"}]
          description: Compute is the state of the task when it failed, or null.
        console:
          anyOf: [{$ref: '#/components/schemas/Console'}, {type: "null"}]
          description: Console is the end of the task's output, or null.
        defect:
          $ref: '#/components/schemas/Defect'
          description: Defect is why the task's command could not be executed, and ProbeDefect why that of its probe cannot.
        ended_early:
          type: boolean
          description: EndedEarly reports whether the task's own client errors ended the gate early.
        failure:
          type: string
          description: Failure is what the last probe says about its failure if it got no response to keep in Last.
        last:
          anyOf: [{$ref: '#/components/schemas/Answer'}, {type: "null"}]
          description: Last is the last response that did not pass; null if there was none.
        last_passed:
          type: boolean
          description: LastPassed reports whether the last probe passed.
        listening:
          type: array
          description: Listening has the TCP ports that the task listened on while its probe failed, or that a running one listens on, in order.
          items: {$ref: '#/components/schemas/Listener'}
        passes:
          type: integer
          format: int64
          description: Passes counts the passes in a row of a task that is still withdrawn.
        phase:
          $ref: '#/components/schemas/Phase'
          description: Phase is where the last probe failed. It is "" after a pass, and from an earlier release.
        probe_defect:
          $ref: '#/components/schemas/Defect'
        probe_sequence:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/ProbeRun'}}, {type: "null"}]
          description: ProbeSequence has the outcomes of the probes in order, up to 16 runs.
        readiness:
          type: boolean
          description: Readiness reports whether the probes are those of readiness.
        recovery:
          $ref: '#/components/schemas/Recovery'
          description: 'Recovery is why the task still has time to recover: cpu, disk, closed_port, undecided or unreadable.'
        stall:
          $ref: '#/components/schemas/Stall'
          description: Stall is what may hold up the task if its last probe has timed out.
        unhealthy:
          type: boolean
          description: Unhealthy reports whether that was the verdict.
        unwritable:
          type: array
          description: Unwritable has the directories that a task which has crashed could not write to.
          items: {$ref: '#/components/schemas/UnwritableMount'}
        volumes:
          type: array
          description: Volumes has the space of the volumes that the task may write to, when it failed.
          items: {$ref: '#/components/schemas/Disk'}
    Explanation:
      type: object
      description: Explanation describes the effects of a spec's probe. POST /satl/v1/health/explain returns it before the spec is deployed.
      required: [Probe, Bounds, Table, Warnings]
      properties:
        Backoff:
          $ref: '#/components/schemas/Backoff'
          description: absent if the restart delay does not grow
        Bounds:
          anyOf: [{$ref: '#/components/schemas/Bounds'}, {type: "null"}]
          description: null without a probe
        Canaries:
          $ref: '#/components/schemas/CanaryPolicy'
          description: absent if updates use none
        Probe:
          anyOf: [{$ref: '#/components/schemas/Probe'}, {type: "null"}]
          description: null without a probe
        Readiness:
          $ref: '#/components/schemas/Probe'
          description: Readiness is a readiness probe beside Probe. One that stands alone is Probe.
        ReadinessBounds:
          $ref: '#/components/schemas/Bounds'
        Requires:
          type: array
          description: services whose outage excuses failures
          items: {type: string}
        Settings:
          type: array
          description: those that satld derives unless they are set
          items: {$ref: '#/components/schemas/Setting'}
        StopCommand:
          type: array
          description: runs before the stop signal
          items: {type: string}
        Table:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Row'}}, {type: "null"}]
          description: the spec, followed by alternative settings
        Warnings:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: as returned by create and update
    Facts:
      type: object
      description: Facts tell problems with one Reason apart. Each reason has only a few of them, and none has the output of a task.
      properties:
        ExitCode:
          type: integer
          format: int64
        Image:
          type: string
        Node:
          type: string
          description: hostname
        Path:
          type: string
          description: in the task
        Port:
          type: integer
        Service:
          type: string
          description: another one
        Status:
          type: integer
          format: int64
          description: of HTTP
    FailureRecord:
      type: object
      description: FailureRecord says why the deploy of a task failed.
      required: [state, step, name, detail]
      properties:
        detail:
          type: string
          description: begins with the likely cause and a remedy; contains no address, credential or host
        gate:
          $ref: '#/components/schemas/Evidence'
        name:
          type: string
          description: the step's name and "_failed"
        state:
          type: string
          description: '"failed"'
        step:
          type: string
          description: the step that failed
    FaultKind:
      type: string
      description: |-
        FaultKind classifies a NodeFault for programs.

        - `filter`: its packet filter ignores the rules
        - `address`: it cannot be reached at its address
        - `release`: the leader refuses it, because its satld is too old
        - `clone`: another machine has its identity
        - `certificate`: its certificate has expired
        - `memory`: it was short of memory
        - `disk`: one is full, or almost full
        - `snapshot`: a scheduled one has failed
        - `drain`: its drain waits for a member of a replicated database
        - `dns`: one of its containers resolves no names
        - `network`: it cannot repair one
        - `renewal`: it cannot renew its certificate
        - `syslog`: the output of a container does not reach its server
        - `config`: it has not applied a change of its configuration
        - `hold`: a hold of ZFS keeps it from freeing space
      enum: [down, shutdown, filter, address, release, clone, certificate, memory, disk, snapshot, drain, dns, network, renewal, syslog, config, hold]
    FileEntry:
      type: object
      description: FileEntry is a value for a Compose file, and the keys that lead to it within a service.
      required: [Path]
      properties:
        Items:
          type: array
          description: in place of Value, those of a list
          items: {type: string}
        Path:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
        Value:
          type: string
          description: as YAML
    FindingKind:
      type: string
      description: |-
        FindingKind says what is wrong with a Subject.

        - `crashes`: a service crashes again and again
        - `disk`: a disk is full, or almost full
        - `deploy`: only of an Incident, and no problem
        - `address`: likewise: a node has a new one
      enum: [leader, down, rollout, budget, degraded, crashes, disk, memory, snapshot, deploy, address]
    Health:
      type: object
      description: Health is the response of GET /satl/v1/services/{id}/health.
      required: [ID, Name, Desired, Serving, FailOpen, FailingOpen, Probed, Budget, Tasks, Diagnosis]
      properties:
        Budget:
          $ref: '#/components/schemas/Budget'
        Desired:
          type: integer
          format: int64
          description: tasks that should run
        Diagnosis:
          $ref: '#/components/schemas/Diagnosis'
        FailOpen:
          type: boolean
          description: the service enables failing open
        FailingOpen:
          type: boolean
          description: no task passes, so all running ones get traffic
        ID:
          type: string
        Name:
          type: string
        Probed:
          type: boolean
        Serving:
          type: integer
          format: int64
          description: tasks that get new connections
        Tasks:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/TaskHealth'}}, {type: "null"}]
    Heartbeat:
      type: object
      description: Heartbeat is the body of PUT /satl/v1/notifications/heartbeat.
      properties:
        CA:
          type: string
          description: PEM certificates to trust instead of the system's
        Interval:
          $ref: '#/components/schemas/Duration'
          description: 0 is a minute
        URL:
          type: string
          description: 'a secret: responses have only its scheme and host'
    History:
      type: object
      description: 'History is the response of GET /satl/v1/services/{id}/history: the last hour of a service, summed over its tasks, and over removed services with its name. Nodes keep it in memory, so it begins again when their daemon starts.'
      required: [ID, Name, Step, Points, Deploys, Missing]
      properties:
        Deploys:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Deploy'}}, {type: "null"}]
          description: within the hour, oldest first
        ID:
          type: string
        Missing:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: why nodes did not answer; their part is missing
        Name:
          type: string
        Points:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Point'}}, {type: "null"}]
          description: one for each step of the hour, oldest first; the last is not complete yet
        Step:
          $ref: '#/components/schemas/Duration'
          description: from one point to the next
    Idle:
      type: string
      description: |-
        Idle says why a service without a problem has no task.

        - `finished`: its tasks have completed, as those of a job or a migration do
        - `exited`: all its tasks have exited; see Exited
        - `scheduled`: a cron job awaits its first run
        - `stopped`: it was stopped, or scaled to 0
      enum: [finished, exited, scheduled, stopped]
    Incident:
      type: object
      description: Incident is an outage, a crash, a failed run, a deploy or a fault of a node. One that soon recurs continues. Its texts may quote users, but no output of tasks or probes.
      required: [ID, Type, Kind, Title, Start, Times, Duration]
      properties:
        Causes:
          type: array
          description: the first few, in their order
          items: {$ref: '#/components/schemas/Cause'}
        Crashes:
          type: integer
          format: int64
          description: tasks that failed after they had served, or attempts of a job
        Downtime:
          $ref: '#/components/schemas/Duration'
          description: the part of Duration in which no task served, or its node was down
        Duration:
          $ref: '#/components/schemas/Duration'
          description: without the breaks between these times
        End:
          type: string
          format: date-time
          description: zero while it lasts
        ID:
          type: string
        Kind:
          $ref: '#/components/schemas/FindingKind'
          description: the worst that it has had
        Name:
          type: string
          description: for FindingLeader, the manager that misses it
        Occurrences:
          type: array
          description: Occurrences are its times, oldest first, if it has begun more than once. Beyond 32, close ones are joined.
          items: {$ref: '#/components/schemas/Occurrence'}
        PartOf:
          type: string
          description: the ID of the reboot of a node that explains it
        Revision:
          type: integer
          format: int64
          description: of a deploy
        Stack:
          type: string
        Start:
          type: string
          format: date-time
        Times:
          type: integer
          format: int64
          description: how often it has begun
        Title:
          type: string
          description: '"web crashed 6 times, and was down for 2m24s"'
        Type:
          $ref: '#/components/schemas/SubjectType'
    Incidents:
      type: object
      description: Incidents is the response of GET /satl/v1/incidents. The parameter "since" is a duration or a time in RFC 3339, and 24h by default. Each parameter "service" selects a service, stack or node by name, also a removed one.
      required: [At, Since, Incidents]
      properties:
        At:
          type: string
          format: date-time
          description: the daemon's clock
        Incidents:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Incident'}}, {type: "null"}]
          description: oldest first
        Since:
          type: string
          format: date-time
          description: incidents that ended earlier are left out
        Warnings:
          type: array
          description: why some may be missing
          items: {type: string}
    Listener:
      type: object
      description: Listener is a TCP port that a task listens on.
      required: [port]
      properties:
        ipv6_only:
          type: boolean
        loopback:
          type: boolean
          description: only the task itself can connect
        port:
          type: integer
    MoveVolume:
      type: object
      description: MoveVolume is the request of POST /satl/v1/volumes/{name}/move.
      properties:
        Node:
          type: string
          description: name or ID
    Mute:
      type: object
      description: Mute holds alarms and updates back.
      required: [Until]
      properties:
        Service:
          type: string
          description: '"" is everything'
        Until:
          type: string
          format: date-time
    MuteRequest:
      type: object
      description: MuteRequest is the body of POST /satl/v1/notifications/mutes.
      properties:
        For:
          $ref: '#/components/schemas/Duration'
        Services:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: or stacks, by name; none is everything
    NetworkCreateRequest:
      type: object
      description: As in Docker's Engine API.
      additionalProperties: {}
    NodeAvailability:
      type: string
      description: As in Docker's Engine API.
      enum: [active, pause, drain]
    NodeDrain:
      type: object
      description: NodeDrain is the response of GET and POST /nodes/NAME/drain.
      required: [NodeID, Node, State, Left, Tasks, Vacant, KeepsQuorum]
      properties:
        KeepsQuorum:
          type: boolean
          description: KeepsQuorum is true if the cluster has no majority of managers without this node.
        Left:
          $ref: '#/components/schemas/Duration'
          description: Left is the time until the last of Tasks is told to stop at the latest.
        Node:
          type: string
          description: its host name
        NodeID:
          type: string
        State:
          $ref: '#/components/schemas/DrainState'
        Tasks:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/DrainTask'}}, {type: "null"}]
          description: those that have not ended
        Vacant:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/DrainTask'}}, {type: "null"}]
          description: those that have ended, and whose successors do not run
    NodeFault:
      type: object
      description: NodeFault is a problem of one node, or a warning about it.
      required: [Node, Kind, Text]
      properties:
        Kind:
          $ref: '#/components/schemas/FaultKind'
        Node:
          type: string
          description: its hostname
        Text:
          type: string
          description: its line in Status.Problems or Status.Warnings
        Warning:
          type: boolean
    NodeRole:
      type: string
      description: As in Docker's Engine API.
      enum: [worker, manager]
    NodeState:
      type: string
      description: As in Docker's Engine API.
      enum: [unknown, down, ready, disconnected]
    NodeStatus:
      type: object
      description: NodeStatus is the state of a node.
      required: [ID, Name, Role, Leader, State, Availability, Tasks]
      properties:
        Availability:
          $ref: '#/components/schemas/NodeAvailability'
        DownSince:
          type: string
          format: date-time
        ID:
          type: string
        Leader:
          type: boolean
        Name:
          type: string
        Problem:
          type: string
          description: the line of Status.Problems that is about this node alone
        Role:
          $ref: '#/components/schemas/NodeRole'
        State:
          $ref: '#/components/schemas/NodeState'
        Tasks:
          type: integer
          format: int64
          description: running tasks of the selected services
    Note:
      type: object
      description: Note is a remark about a service that does not change its state.
      required: [Kind, Text]
      properties:
        Advice:
          type: string
          description: what to try, in sentences
        Kind:
          $ref: '#/components/schemas/NoteKind'
        Steps:
          $ref: '#/components/schemas/Advice'
          description: Advice as data
        Text:
          type: string
          description: one line, which may quote users and tasks
    NoteKind:
      type: string
      description: |-
        NoteKind classifies a Note for programs.

        - `no-probe`: its tasks serve as soon as they run
        - `label`: it looks like a misspelled label of satld
        - `keys`: its Compose file has keys without effect
        - `required-missing`: it requires a service that does not exist
        - `redirect`: its probe passes on one
        - `oom-kill`: a task runs on after the kernel has killed one of its processes for memory
        - `port-unused`: nothing listens where one of several published ports leads
        - `behind-proxy`: likewise, but its clients seem to come through another service
        - `port-shared`: a process of a host, or another jail, has a published port too
        - `address-missing`: no node has an address on which it publishes a port
        - `runs-apart`: it is in the host's network, but not on the node of the project's other services there
        - `clients-pinned`: they keep their connections, so tasks that were added get no requests
        - `crashes`: it crashes again and again, although it may serve now
        - `other-cause`: see Diagnosis.Also
        - `awaits-members`: its rollout stops no task until more of its members serve
        - `limits-ignored`: a node does not enforce its resource limits
        - `health-label`: a task does not answer the health label of its image, which may be no fault
        - `no-access`: no task passes its probe, although the application answers, so nothing can be repaired through it
        - `renewal-fails`: the certificate of a route is still valid, but the CA gives no new one
        - `node-avoided`: its application is unhealthy on a node, and its traffic follows that
      enum: [no-probe, label, keys, required-missing, redirect, oom-kill, port-unused, behind-proxy, port-shared, address-missing, runs-apart, clients-pinned, crashes, other-cause, awaits-members, limits-ignored, health-label, no-access, renewal-fails, node-avoided]
    Notifications:
      type: object
      description: Notifications is the response of GET /satl/v1/notifications.
      required: [Deliveries, Incidents, Problems]
      properties:
        Deliveries:
          $ref: '#/components/schemas/Deliveries'
        Heartbeat:
          $ref: '#/components/schemas/Heartbeat'
        Incidents:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: the keys of the alarms that await their recovery
        Mutes:
          type: array
          items: {$ref: '#/components/schemas/Mute'}
        Problems:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: as in Status
        Webhook:
          $ref: '#/components/schemas/Webhook'
    Obstacle:
      type: object
      description: Obstacle is why a node does not route the traffic of some services as it should.
      required: [Kind, Node, Services, Cause]
      properties:
        Cause:
          type: string
          description: one line, which names the node and any remedy
        Kind:
          $ref: '#/components/schemas/ObstacleKind'
        Node:
          type: string
          description: hostname
        Services:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: the names of those that it concerns
    ObstacleKind:
      type: string
      description: |-
        ObstacleKind classifies an Obstacle.

        - `old-task`: a task that was told to stop still gets new connections
        - `behind`: the node is writing its packet filter or updating its gateway, or retries
        - `fails`: its packet filter cannot be written, ignores the rules, or blocks a published port; or its gateway cannot listen
        - `unknown`: the node has not answered
      enum: [old-task, behind, fails, unknown]
    Occurrence:
      type: object
      description: Occurrence is one of the times of an Incident, or several that were joined.
      required: [Start, End, Duration]
      properties:
        Duration:
          $ref: '#/components/schemas/Duration'
          description: without the breaks between joined ones
        End:
          type: string
          format: date-time
          description: End is the daemon's clock while it lasts
        Start:
          type: string
          format: date-time
          description: End is the daemon's clock while it lasts
    Origin:
      type: string
      description: |-
        Origin says where the value of a Setting comes from.

        - `spec`: the service's own
        - `policy`: satld has derived it from what the service is
        - `cluster`: a setting of the cluster
        - `image`: its HEALTHCHECK
        - `profile`: the service's health profile
        - `default`: the same for all services
      enum: [spec, policy, cluster, image, profile, default]
    Outcome:
      type: string
      description: |-
        Outcome is how far the rollout of a revision has come.

        - `holding`: its canaries await their promotion
        - `superseded`: another revision came before it had completed or failed
      enum: [rolling out, holding, completed, failed, superseded, not run]
    Period:
      type: object
      description: Period is a part of a Timeline. Usually one of its durations fills it. Where only the totals of many short incidents are kept, it has several. Nothing is known about the time that they leave.
      required: [Start, End]
      properties:
        Degraded:
          $ref: '#/components/schemas/Duration'
          description: it served during an incident
        Down:
          $ref: '#/components/schemas/Duration'
          description: no task served, or a job had failed
        End:
          type: string
          format: date-time
        Idle:
          $ref: '#/components/schemas/Duration'
          description: it was stopped, removed or had finished, or it is a job
        Start:
          type: string
          format: date-time
        Up:
          $ref: '#/components/schemas/Duration'
          description: it served, and had no incident
    Phase:
      type: string
      description: |-
        Phase is the step of an attempt that failed.

        - `setup`: the node could not make the attempt, which says nothing about the task
        - `connect`: no connection was opened
        - `tls`: the handshake, or the verification of the certificate
        - `request`: it could not be sent
        - `response`: none arrived, or it is in another protocol
        - `status`: the HTTP or gRPC status does not pass
        - `body`: it is incomplete, or does not meet the condition
        - `start`: the command could not be executed
        - `run`: the command did not end in time
        - `exit`: the command's exit code is not 0
        - `file`: the status file does not pass
      enum: [setup, connect, tls, request, response, status, body, start, run, exit, file]
    Point:
      type: object
      description: Point is one step of a History.
      required: [At, Passed, Failed, Latency, MaxLatency]
      properties:
        At:
          type: string
          format: date-time
          description: when it begins
        Failed:
          type: integer
          format: int64
        Latency:
          $ref: '#/components/schemas/Duration'
          description: mean duration of these probes
        MaxLatency:
          $ref: '#/components/schemas/Duration'
        Passed:
          type: integer
          format: int64
          description: probes
        Usage:
          $ref: '#/components/schemas/Usage'
          description: measured when the step begins; absent if no task was
    PortHealth:
      type: object
      description: PortHealth says whether a port is served.
      required: [Port, Healthy, Rule]
      properties:
        Healthy:
          type: boolean
        Port:
          type: string
        Rule:
          type: string
    Preview:
      type: object
      description: Preview is the response of POST /satl/v1/services/{id}/preview, whose body is a swarm.ServiceSpec. It says what an update to that spec would do.
      required: [Changes, Restarts]
      properties:
        Changes:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: as those of a revision
        Restarts:
          type: boolean
          description: tasks would be replaced
    Probe:
      type: object
      description: Probe holds the effective settings of a probe.
      required: [Kind, Text, Profile, Action, Interval, Timeout, StartPeriod, StartInterval, First, StartLimit, UnrouteAfter, ReplaceAfter, StopGrace]
      properties:
        Action:
          type: string
          description: '"replace", "unroute", "none"'
        First:
          $ref: '#/components/schemas/Duration'
          description: from the start of the main process to the first probe
        Interval:
          $ref: '#/components/schemas/Duration'
        Kind:
          type: string
          description: '"exec", "http", "https", "grpc", "tcp", "file"'
        Profile:
          type: string
          description: '"docker", "automatic", "manual", "gate"'
        Readiness:
          type: boolean
          description: it only decides on traffic
        ReplaceAfter:
          type: integer
          format: int64
          description: 'consecutive failures until the task is replaced; 0: never'
        ReturnAfter:
          type: integer
          format: int64
          description: consecutive passes until a withdrawn task returns; 0 is 1
        StartInterval:
          $ref: '#/components/schemas/Duration'
          description: interval until the first pass
        StartLimit:
          $ref: '#/components/schemas/Duration'
          description: 'from the first probe to the latest first pass; 0: unlimited'
        StartPeriod:
          $ref: '#/components/schemas/Duration'
        StopGrace:
          $ref: '#/components/schemas/Duration'
        Text:
          type: string
          description: '"GET /health on port 8080, 200-399 passes"'
        Timeout:
          $ref: '#/components/schemas/Duration'
        UnrouteAfter:
          type: integer
          format: int64
          description: consecutive failures until the task leaves traffic
    ProbeRun:
      type: object
      description: ProbeRun is a number of probes in a row with the same outcome.
      required: [result, count]
      properties:
        count:
          type: integer
          format: int64
        result:
          type: string
          description: 'Result is a probe''s outcome: an HTTP status ("404"), what became of a connection ("refused", "timed_out", "reset", "closed", "unreachable", "blocked", "malformed", "failed", "connected"), an outcome of TLS, gRPC or a body as in package probe, the state of a status file, or a command''s exit code ("exit 1").'
    ProbeTrial:
      type: object
      description: ProbeTrial is one attempt of one probe.
      required: [Kind, Text, Readiness, Timeout, Passed, Duration, ExitCode, Output]
      properties:
        Duration:
          $ref: '#/components/schemas/Duration'
        ExitCode:
          type: integer
          format: int64
          description: 0 for a pass, -1 if it could not run or timed out
        Kind:
          type: string
          description: as in Probe
        Outcome:
          type: string
          description: an HTTP status or a word such as "refused"; empty for a command
        Output:
          type: string
          description: at most 4096 bytes
        Passed:
          type: boolean
        Phase:
          type: string
          description: the step that failed, such as "connect"; see docs/reference/health/probes.md
        Readiness:
          type: boolean
        Text:
          type: string
          description: what it does
        Timeout:
          $ref: '#/components/schemas/Duration'
    Problem:
      type: object
      description: Problem says why a task does not serve, or has failed. All its texts may quote users and tasks.
      required: [Kind, Cause, Advice, Evidence, At]
      properties:
        Advice:
          type: string
          description: what to try, in sentences
        At:
          type: string
          format: date-time
          description: when the task failed, or entered its state
        Cause:
          type: string
          description: 'one line: "nothing listens on 8080; the task listens on 80"'
        Console:
          type: array
          description: the last lines of the task's log
          items: {type: string}
        Deploy:
          type: string
          description: Deploy names the deploy that has brought the task a short time ago, and the command that undoes it. Advice begins with it.
        Evidence:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: observations, one line each; they quote the probe's output
        Facts:
          $ref: '#/components/schemas/Facts'
        Job:
          type: string
          description: Job is the job that holds the service back. Console and LastWords are then those of its failed task.
        Key:
          type: string
          description: Key is the key of the service's Compose file that the problem is about, such as "ports", if that is known.
        Kind:
          $ref: '#/components/schemas/ProblemKind'
        LastWords:
          type: string
          description: LastWords is the line of the log that most likely says why the task has exited, or why its probe fails.
        Node:
          type: string
          description: hostname
        OtherPorts:
          type: array
          description: OtherPorts are the first few ports on which the task listens instead, for the kind "published-port".
          items: {type: integer}
        Reason:
          $ref: '#/components/schemas/Reason'
          description: an earlier release has none
        Required:
          $ref: '#/components/schemas/Required'
          description: for the kind "required"
        Steps:
          $ref: '#/components/schemas/Advice'
          description: Advice as data
        Task:
          type: string
          description: '"web.1"'
        TaskID:
          type: string
        Tentative:
          type: boolean
          description: Tentative means that it may be no more than a slow start. The service can still be down, after a minute without a serving task. A LastFailure is tentative if it has not counted, because another service was not up.
    ProblemKind:
      type: string
      description: |-
        ProblemKind classifies a Problem for programs.

        - `probe`: for a reason other than the next two
        - `probe-port`: the task listens elsewhere
        - `probe-command`: the image lacks it, or it cannot be executed
        - `readiness`: a readiness probe fails
        - `required`: tasks fail during an outage of a service that they require
        - `placement`: no node can take the task, for another reason
        - `waiting`: for another service
        - `withdrawn`: by an operator
        - `published-port`: the task does not listen where a published port or a route leads
        - `port-taken`: a process of a host, or another jail, gets the clients of a published port
        - `firewall`: another firewall of a node drops the connections to its tasks
        - `route`: a gateway does not serve a route, or its host lacks a certificate
        - `open-files`: a process of the task has used up its limit
        - `application`: the status file that the task keeps for its application is not healthy
        - `image-health`: the task fails the health label of its image, and keeps its traffic
        - `overloaded`: the task's probe times out or cannot run, but passes late
        - `pull`: the task still gets its image
        - `schedule`: the schedule of a cron job never starts it
        - `overdue`: another wait has passed its deadline
      enum: [probe, probe-port, probe-command, readiness, required, out-of-memory, exit, image, start, constraint, placement, waiting, node, withdrawn, rollout-paused, published-port, port-taken, firewall, route, open-files, application, image-health, overloaded, pull, schedule, overdue]
    Processes:
      type: object
      description: Processes is the response to GET /tasks/{task}/top.
      required: [Titles, Rows]
      properties:
        Rows:
          anyOf: [{type: array, items: {type: array, items: {type: string}}}, {type: "null"}]
          description: one for each process
        Titles:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: of the columns
    Reason:
      type: string
      description: Reason names the cause of a Problem more exactly than its Kind does, such as "memory-limit". Later releases add more.
    Recovery:
      type: string
      description: |-
        Recovery is the evidence on which a failing task with data keeps or loses its time to recover.

        - `cpu`: or it waits for one
        - `disk`: likewise
        - `closed_port`: as a database has while it replays its log
        - `undecided`: it has shown none of these, but has not been watched for long
        - `unreadable`: its node cannot tell
      enum: [cpu, disk, closed_port, undecided, unreadable, idle]
    Refusal:
      type: object
      description: Refusal says which part of a Compose file an error is about.
      properties:
        Advice:
          $ref: '#/components/schemas/Advice'
          description: Advice is what the message ends with.
        Key:
          type: string
          description: Key is a path within that service, such as deploy.labels. Without a service it starts at the top, as networks.back does.
        Kind:
          $ref: '#/components/schemas/RefusalKind'
        Service:
          type: string
          description: Service is the name of a service in the file.
        Value:
          type: string
          description: Value is the label, item or value under that key which is refused.
    RefusalKind:
      type: string
      description: |-
        RefusalKind is a kind of mistake that has a next step of its own.

        - `missing-network`: the value is an external network that does not exist
        - `bad-restart-condition`: the value is no condition of a restart policy
      enum: [missing-network, bad-restart-condition]
    Release:
      type: object
      description: 'Release is one state of a stack: a revision of each of its services. GET /satl/v1/stacks/{name}/releases returns those that are kept, oldest first.'
      required: [Number, Outcome, Current, Target, Services]
      properties:
        CreatedAt:
          type: string
          format: date-time
        Current:
          type: boolean
        Files:
          type: object
          description: Files is set in the current release. It has the last Compose files that have deployed the stack, each with the services that it was the last to write.
          additionalProperties: {type: array, items: {type: string}}
        Number:
          type: integer
          format: int64
          description: 1, 2, 3
        Outcome:
          $ref: '#/components/schemas/Outcome'
        Reason:
          type: string
          description: why it failed
        Removed:
          type: array
          description: the services that only the release before it has
          items: {type: string}
        Returns:
          type: integer
          format: int64
          description: the release that this one is a rollback to
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/ReleasedService'}}, {type: "null"}]
        Target:
          type: boolean
          description: a rollback returns to it by default
    ReleasedService:
      type: object
      description: ReleasedService is a service in a release.
      required: [Name, Revision, Image]
      properties:
        Changes:
          type: array
          description: since the release before it
          items: {type: string}
        ConfigIDs:
          type: array
          items: {type: string}
        Image:
          type: string
          description: '"" if the revision is no longer kept'
        Name:
          type: string
        Revision:
          type: integer
          format: int64
        SecretIDs:
          type: array
          items: {type: string}
    Report:
      type: object
      description: Report says why a task failed during a rollout.
      required: [TaskID, Slot, NodeID, Node, At, Record]
      properties:
        At:
          type: string
          format: date-time
        Node:
          type: string
        NodeID:
          type: string
        Record:
          $ref: '#/components/schemas/FailureRecord'
          description: the evidence from the task's node, a FailureRecord of the OpenAPI file
        Revision:
          type: integer
          format: int64
          description: Revision is the one that the task has failed in, or 0 if that is no longer kept. A rollback brings back the version of an earlier one.
        Slot:
          type: integer
          format: int64
        TaskID:
          type: string
    Required:
      type: object
      description: Required is a service that another one requires. A LastFailure has only its name.
      required: [Name]
      properties:
        Name:
          type: string
        State:
          $ref: '#/components/schemas/State'
          description: '"" if it does not exist'
        Stopped:
          type: boolean
          description: it is meant to have no task, so its state says nothing
        Summary:
          type: string
          description: of its own diagnosis
    Result:
      type: object
      description: Result is the result of one probe.
      required: [Start, End, ExitCode, Output]
      properties:
        End:
          type: string
          format: date-time
        ExitCode:
          type: integer
          format: int64
        Output:
          type: string
        Start:
          type: string
          format: date-time
    Revision:
      type: object
      description: Revision is one spec of a service. Scaling and new registry credentials make none. GET /satl/v1/services/{id}/revisions returns those that are kept, oldest first.
      required: [Number, Outcome, Current, Stable, Running, Image, Changes]
      properties:
        Changes:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: since the revision before it; without the values of variables and labels
        ConfigIDs:
          type: array
          items: {type: string}
        CreatedAt:
          type: string
          format: date-time
          description: unknown for some specs that an earlier release has stored
        Current:
          type: boolean
        Image:
          type: string
        LocalImage:
          type: boolean
          description: LocalImage means that Image was built or loaded on a node, and comes from no registry.
        Number:
          type: integer
          format: int64
          description: 1, 2, 3
        Outcome:
          $ref: '#/components/schemas/Outcome'
        Reason:
          type: string
          description: why it failed
        Running:
          type: integer
          format: int64
          description: number of running tasks
        SecretIDs:
          type: array
          items: {type: string}
        Stable:
          type: boolean
          description: the last one that completed
    RollbackService:
      type: object
      description: RollbackService is the body of POST /satl/v1/services/{id}/rollback, which responds with a swarm.ServiceUpdateResponse.
      properties:
        Revision:
          type: integer
          format: int64
    RollbackStack:
      type: object
      description: RollbackStack is the body of POST /satl/v1/stacks/{name}/rollback, which responds with a StackRolledBack.
      properties:
        After:
          type: string
          description: After is the Deploy of an earlier response. If it is set, the status is 409 unless that was the last to write.
        Finish:
          type: boolean
          description: Finish asks the leader to restore the services in the order of their dependencies, and to spare the client that second request.
        KeepAdded:
          type: boolean
          description: 'KeepAdded leaves the services that the release lacks to a second request: others may use them until they are back.'
        Release:
          type: integer
          format: int64
          description: 0 for the default
    RollbackVolume:
      type: object
      description: RollbackVolume is the request of POST /satl/v1/volumes/{name}/rollback.
      properties:
        Force:
          type: boolean
          description: also if newer snapshots are lost
        Snapshot:
          type: string
    Rollout:
      type: object
      description: Rollout is the state of an update.
      required: [State, Message, Started, Updated]
      properties:
        Completed:
          type: string
          format: date-time
        Failure:
          $ref: '#/components/schemas/Problem'
          description: Failure is what has paused it, or has made it roll back, if that is known. No failure of another version takes its place.
        Held:
          type: boolean
          description: State is paused only because canaries await their promotion
        Message:
          type: string
        Started:
          type: string
          format: date-time
        State:
          $ref: '#/components/schemas/UpdateState'
        Updated:
          type: integer
          format: int64
          description: tasks of the current spec that serve
    RouteCA:
      type: object
      description: RouteCA is the response of GET /satl/v1/routing/ca. It is the CA that signs those host names of routes that no public one does.
      required: [Certificate]
      properties:
        Certificate:
          type: string
          description: in PEM
    Routing:
      type: object
      description: Routing is the response of GET /satl/v1/routing. It says whether the packet filters of the nodes hold the present rules of some services.
      required: [Obstacles]
      properties:
        Obstacles:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Obstacle'}}, {type: "null"}]
          description: empty if they do
    Row:
      type: object
      description: Row compares a probe's settings with alternatives.
      required: [Setting, Interval, Timeout, Retries, Sustained, OutOfPool, Text]
      properties:
        Interval:
          $ref: '#/components/schemas/Duration'
        OutOfPool:
          $ref: '#/components/schemas/Duration'
        Retries:
          type: integer
          format: int64
        Setting:
          type: string
          description: 'the difference: "as it is", "retries 4", "interval 10s"'
        Sustained:
          $ref: '#/components/schemas/Duration'
        Text:
          type: string
        Timeout:
          $ref: '#/components/schemas/Duration'
    RunCommand:
      type: object
      description: RunCommand is the body of POST /satl/v1/services/{id}/run.
      properties:
        Command:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
        Dir:
          type: string
        Entrypoint:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: '[""] removes the entrypoint'
        Env:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: added to the service's
        NoInit:
          type: boolean
          description: the command is the container's first process
        Node:
          type: string
          description: where it runs, by name or ID
        Slot:
          type: integer
          format: int64
          description: the replica whose data the command gets
        Spec:
          $ref: '#/components/schemas/ServiceSpec'
          description: Spec replaces the settings of the service with its name, which need not exist. The path then has "-" for the service.
        Terminal:
          anyOf: [{$ref: '#/components/schemas/TerminalSize'}, {type: "null"}]
          description: 'null: the command gets no terminal'
        User:
          type: string
    SecretMatch:
      type: object
      description: SecretMatch is the body of POST /satl/v1/secrets/match. The response lists those of the IDs whose secret has the data.
      properties:
        Data:
          anyOf: [{type: string, contentEncoding: base64}, {type: "null"}]
        IDs:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
    SecretQuotes:
      type: object
      description: SecretQuotes has the parts of a text that quote a secret, a line or a piece of it, or a password in it.
      properties:
        Spans:
          type: array
          description: they may overlap
          items: {$ref: '#/components/schemas/Span'}
    SecretSearch:
      type: object
      description: SecretSearch is the body of POST /satl/v1/secrets/find. The response has a SecretQuotes for each of the texts.
      properties:
        IDs:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: of secrets. Those that do not exist are skipped
        Texts:
          anyOf: [{type: array, items: {type: string, contentEncoding: base64}}, {type: "null"}]
    Server:
      type: object
      description: Server is the other end of a task's connections.
      required: [addr]
      properties:
        addr:
          type: string
        connecting:
          type: boolean
          description: Connecting means that it does not accept the connections. Otherwise it does not answer on them.
        service:
          type: string
          description: whose task has the address
        vacant:
          type: boolean
          description: Vacant means that the address is in a network of the task, and that no container has it.
    Service:
      type: object
      description: 'Service is the response of GET /satl/v1/services/{id}: details that Docker''s API has no fields for.'
      required: [ID, Name, Version, Explain, Budget, FailOpen]
      properties:
        Budget:
          $ref: '#/components/schemas/Budget'
        Explain:
          $ref: '#/components/schemas/Explanation'
        FailOpen:
          type: boolean
          description: service label satl.traffic.fail-open
        HasData:
          type: boolean
          description: HasData says whether it writes to a volume or a directory, also to an unnamed volume. Releases up to 0.7.0 leave it out.
        ID:
          type: string
        Name:
          type: string
        Update:
          $ref: '#/components/schemas/UpdateStatus'
        Version:
          type: integer
          format: int64
          description: as Version.Index of `service inspect`
    ServiceSpec:
      type: object
      description: As in Docker's Engine API.
      additionalProperties: {}
    ServiceUpdateResponse:
      type: object
      description: As in Docker's Engine API.
      required: [Warnings]
      properties:
        Warnings:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
    Setting:
      type: object
      description: Setting is a value that is in effect for a service.
      required: [Name, Value, Origin]
      properties:
        Name:
          type: string
          description: that of its flag, such as "update-order"
        Origin:
          $ref: '#/components/schemas/Origin'
        Value:
          type: string
    ShutdownProgress:
      type: object
      description: ShutdownProgress is the response of GET /satl/v1/shutdown.
      required: [Step, Elapsed]
      properties:
        Containers:
          type: array
          description: the names of those that still run, in order
          items: {type: string}
        Elapsed:
          $ref: '#/components/schemas/Duration'
          description: in this step
        Limit:
          $ref: '#/components/schemas/Duration'
          description: of this step
        Step:
          $ref: '#/components/schemas/ShutdownStep'
    ShutdownStep:
      type: string
      description: |-
        ShutdownStep is how far the shutdown of a node has come.

        - `none`: none has begun
        - `successors`: the leadership and the tasks go to other nodes
        - `notice`: load balancers get time to notice it
        - `stopping`: the containers stop
        - `connections`: forwarded connections end, and the leader stores the ends of tasks
      enum: [none, successors, notice, stopping, connections, ended]
    SlotBudget:
      type: object
      description: SlotBudget is the restart budget of a slot, or for a global service of a node.
      required: [Used, Exhausted]
      properties:
        Exhausted:
          type: boolean
        NodeID:
          type: string
        Slot:
          type: integer
          format: int64
        Used:
          type: integer
          format: int64
    SnapshotVolume:
      type: object
      description: SnapshotVolume is the request of POST /satl/v1/volumes/{name}/snapshots.
      properties:
        Name:
          type: string
          description: '"" is a name made of the time'
    SpaceLevel:
      type: string
      description: SpaceLevel is how short of space a disk is.
      enum: ["", low, full]
    Span:
      type: object
      description: Span is a part of a text.
      required: [Start, End]
      properties:
        End:
          type: integer
          format: int64
          description: the offset after its last byte
        Start:
          type: integer
          format: int64
          description: the offset of its first byte
    Stack:
      type: object
      description: 'Stack is the body of POST /satl/v1/stacks/check: what `stack deploy` is about to create. Services refer to the networks by name.'
      properties:
        Networks:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/NetworkCreateRequest'}}, {type: "null"}]
        Remove:
          type: array
          description: the services that the deploy removes first, by name
          items: {type: string}
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/ServiceSpec'}}, {type: "null"}]
    StackDeployed:
      type: object
      description: StackDeployed is the result of a DeployStack.
      required: [Deploy, Release, IDs]
      properties:
        Deploy:
          type: string
        Descriptions:
          type: object
          description: 'Descriptions has those that are new or have changed, by the names of their services: see Diagnosis.Description.'
          additionalProperties: {type: string}
        IDs:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
          description: of the stack's services, by name
        Release:
          type: integer
          format: int64
          description: the one that the deploy has made or retries; 0 if there is none
        Warnings:
          type: array
          items: {type: string}
    StackRolledBack:
      type: object
      description: StackRolledBack is the result of a RollbackStack. The lists have names of services.
      required: [Deploy, Release, IDs, Returns]
      properties:
        Deploy:
          type: string
        Descriptions:
          type: object
          description: 'Descriptions has those that are new or have changed, by the names of their services: see Diagnosis.Description.'
          additionalProperties: {type: string}
        Finishes:
          type: boolean
          description: 'because of Finish: Deploy has a DeployStatus'
        IDs:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
          description: of the stack's services, by name
        Kept:
          type: array
          description: because of KeepAdded
          items: {type: string}
        Release:
          type: integer
          format: int64
          description: the one that the deploy has made or retries; 0 if there is none
        Removed:
          type: array
          items: {type: string}
        Restored:
          type: array
          items: {type: string}
        Returns:
          type: integer
          format: int64
          description: the release that the stack returns to
        Warnings:
          type: array
          items: {type: string}
    StackStatus:
      type: object
      description: StackStatus is the state of a stack's current release.
      required: [Name, Release, Outcome]
      properties:
        Ahead:
          type: array
          description: Ahead and Behind are set if the stack is half released, to the services that have the release and those that do not.
          items: {type: string}
        Behind:
          type: array
          items: {type: string}
        Held:
          type: array
          description: Held has the services that a running deploy has not reached yet.
          items: {type: string}
        Name:
          type: string
        Outcome:
          $ref: '#/components/schemas/Outcome'
        Reason:
          type: string
          description: why it failed
        Release:
          type: integer
          format: int64
    StackWarnings:
      type: object
      description: StackWarnings is the response to POST /satl/v1/stacks/warnings, whose body is a Stack.
      required: [Warnings]
      properties:
        Descriptions:
          type: object
          description: as in StackDeployed
          additionalProperties: {type: string}
        WarningDetails:
          type: array
          description: WarningDetails has the same warnings as data, in the same order. Releases up to 0.7.0 leave it out.
          items: {$ref: '#/components/schemas/Warning'}
        Warnings:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: about the services' specs, as a deploy would print them
    Stall:
      type: object
      description: Stall is what may hold up a task whose probe times out.
      properties:
        awaits:
          $ref: '#/components/schemas/Server'
          description: Awaits is the server that most of its connections wait for, or absent.
        throttled:
          type: integer
          format: int64
          description: Throttled is the share of its time, in percent, in which its CPU limit has stopped it. It is 0 unless that is most of it.
    StartDeploy:
      type: object
      description: StartDeploy is the body of POST /satl/v1/stacks/{name}/deploys, which responds with a DeployStarted. The leader writes each service when its dependencies are ready, and needs no further request.
      properties:
        Atomic:
          type: boolean
          description: Atomic undoes the deploy if a service fails.
        File:
          type: string
          description: as in DeployStack
        Missing:
          type: array
          description: as in DeployStack
          items: {type: string}
        Remove:
          type: array
          description: names of services
          items: {type: string}
        Restart:
          type: boolean
          description: Restart says that the specs are the deployed ones, changed only to start or restart them. That retries no release.
        Services:
          type: array
          items: {$ref: '#/components/schemas/DeployedService'}
        Timeout:
          $ref: '#/components/schemas/Duration'
          description: Timeout is how long an Atomic deploy may take, or 0 for no limit.
    State:
      type: string
      description: |-
        State says how a service is doing.

        - `down`: it has a problem, and no task serves, except between its crashes
        - `degraded`: it has a problem, and some tasks serve
        - `updating`: tasks are being started or replaced, and none has failed or is overdue
        - `exited`: a task of a Compose service without the key restart has exited with 0, and may be meant to
        - `healthy`: all tasks serve; also a service that is scaled to 0, and a job that runs or has completed
      enum: [down, degraded, updating, exited, healthy]
    Status:
      type: object
      description: Status is the response of GET /satl/v1/status. Each parameter "service" selects a service by name or ID, or else the services of a stack; without one it has all.
      required: [At, Node, Problems, Nodes, Services]
      properties:
        At:
          type: string
          format: date-time
          description: the daemon's clock
        Faults:
          type: array
          description: those of Problems and Warnings that are about one node
          items: {$ref: '#/components/schemas/NodeFault'}
        Leaderless:
          type: string
          format: date-time
          description: Leaderless is set while there is no leader, to when this node last heard from one. Nodes, specs and rollouts are as of then.
        Local:
          type: boolean
          description: Local means that there is no store either, as on a worker. Services then count only this node's tasks.
        Node:
          type: string
          description: the one that answered
        Nodes:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/NodeStatus'}}, {type: "null"}]
        Problems:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: of the cluster itself, such as having no leader
        Services:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Diagnosis'}}, {type: "null"}]
          description: by State, the worst first, then by name
        Stacks:
          type: array
          description: all, or the selected ones. One that is half released is also among the Problems
          items: {$ref: '#/components/schemas/StackStatus'}
        Warnings:
          type: array
          description: of what will become such a problem, such as a disk that is almost full
          items: {type: string}
    Step:
      type: object
      description: Step is what the start, the rollout or the job of a service waits for at the moment.
      required: [Kind, Task, Tasks, Since]
      properties:
        Kind:
          $ref: '#/components/schemas/StepKind'
        Services:
          type: array
          description: those that it waits for, for the kind "dependency"
          items: {type: string}
        Since:
          type: string
          format: date-time
          description: when Task has reached it
        Task:
          type: string
          description: '"shop_web.1": of the tasks at this step, the one that has waited longest'
        Tasks:
          type: integer
          format: int64
          description: how many are at this step
        Until:
          type: string
          format: date-time
          description: when time alone ends it
    StepKind:
      type: string
      description: |-
        StepKind classifies a Step.

        - `restart`: the task waits for the end of its restart delay
        - `dependency`: it waits for other services
        - `image`: its node gets its image
        - `probe`: it runs, and has yet to pass its probes
        - `port`: it runs, and does not listen yet
        - `watch`: it serves, and must do so for the monitor time
        - `confirm`: it serves, and must pass its probe once more
        - `run`: it runs, and is meant to end
        - `start`: its node prepares or starts it
        - `stop`: it is replaced or surplus, and has not ended
        - `room`: no node has the memory or CPUs that it reserves, or its wave waits for free memory
        - `node`: it has no node for another reason
        - `turn`: it is prepared, and the rollout holds it back
      enum: [restart, dependency, image, probe, port, watch, confirm, run, start, stop, room, node, turn]
    StopOverride:
      type: object
      description: StopOverride is the body of POST /tasks/{task}/stop-override. It changes how a task is stopped, but does not stop it.
      properties:
        For:
          $ref: '#/components/schemas/Duration'
          description: how long the override lasts, at most a minute; 0 ends it
        Grace:
          $ref: '#/components/schemas/Duration'
          description: 'replaces the stop grace period; negative: the task is never killed'
        Kill:
          type: boolean
          description: the task gets SIGKILL at once, without a drain
    SubjectType:
      type: string
      description: SubjectType is the type of a Subject.
      enum: [cluster, node, service]
    TaskHealth:
      type: object
      description: TaskHealth is the health of one task.
      required: [ID, Name, NodeID, Node, State, DesiredState, Since, Error, Ready, Serving, FailOpen, Why, Verdict, FailingStreak, UnrouteAfter, ReplaceAfter, Flapping, NextProbe, Log]
      properties:
        Canary:
          type: boolean
          description: it is not promoted yet
        DesiredState:
          type: string
        Dips:
          type: array
          description: start times of recent failure streaks that ended with a pass
          items: {type: string, format: date-time}
        Error:
          type: string
          description: why it ended
        FailOpen:
          type: boolean
          description: serves only because no task of the service passes
        FailingStreak:
          type: integer
          format: int64
        Flapping:
          type: string
          description: warning before the restart budget is exhausted, or ""
        ID:
          type: string
        Late:
          $ref: '#/components/schemas/Duration'
          description: Late is for how long a probe has been due without running, if that is a second or more.
        Log:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Result'}}, {type: "null"}]
          description: the last results, oldest first
        Name:
          type: string
          description: '"web.1"'
        NextProbe:
          anyOf: [{type: string, format: date-time}, {type: "null"}]
          description: null during a probe, and without one
        Node:
          type: string
          description: hostname
        NodeID:
          type: string
        OfReadiness:
          type: boolean
          description: the fields from Verdict on are those of a readiness probe
        Passes:
          type: integer
          format: int64
          description: Passes is how many of the ReturnAfter passes in a row a withdrawn task has.
        Readiness:
          $ref: '#/components/schemas/TaskHealth'
          description: Readiness has these fields for a readiness probe beside a liveness probe.
        Ready:
          type: boolean
          description: not withdrawn by an operator
        ReplaceAfter:
          type: integer
          format: int64
        ReturnAfter:
          type: integer
          format: int64
        Serving:
          type: boolean
          description: gets new connections
        Since:
          type: string
          format: date-time
          description: of State
        Slot:
          type: integer
          format: int64
        Standby:
          type: boolean
          description: it is a healthy canary that is to get no traffic
        State:
          type: string
          description: '"running"'
        UnrouteAfter:
          type: integer
          format: int64
        Verdict:
          type: string
          description: Verdict is "starting", "healthy" or "unhealthy". It is "none" without a probe, "unknown" if the task's node did not report it, and "unknown (gating off)" if this node does not ask others (node_health.enabled = false).
        Why:
          type: string
          description: why it does not serve, or would not without failing open
    TaskSignal:
      type: object
      description: TaskSignal is the body of POST /tasks/{task}/signal.
      properties:
        Signal:
          type: string
          description: its name or number
    TaskTrial:
      type: object
      description: TaskTrial has the results of one task.
      required: [ID, Name, NodeID, Node, Probes]
      properties:
        Error:
          type: string
          description: why it was not probed
        ID:
          type: string
        Name:
          type: string
        Node:
          type: string
        NodeID:
          type: string
        Outdated:
          type: boolean
          description: it runs an earlier version of the service
        Probes:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/ProbeTrial'}}, {type: "null"}]
          description: liveness before readiness
        Why:
          type: string
          description: why it gets no traffic; empty if it does
    TerminalSize:
      type: object
      description: TerminalSize is the size of a terminal, in characters.
      properties:
        Columns:
          type: integer
        Rows:
          type: integer
    Timeline:
      type: object
      description: Timeline says when a service was up. It includes the removed services that had its name.
      required: [ID, Name]
      properties:
        Deploys:
          type: array
          description: oldest first
          items: {$ref: '#/components/schemas/DeployMark'}
        ID:
          type: string
        Name:
          type: string
        Periods:
          type: array
          description: oldest first. They do not overlap, and nothing is known about the time outside them
          items: {$ref: '#/components/schemas/Period'}
    Trial:
      type: object
      description: Trial is the answer to TryProbes.
      required: [ID, Name, Tasks, Omitted, Warnings]
      properties:
        ID:
          type: string
          description: of the service
        Name:
          type: string
          description: of the service
        Omitted:
          type: integer
          format: int64
          description: running tasks beyond 20; those that get no traffic are probed first
        Tasks:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/TaskTrial'}}, {type: "null"}]
        Warnings:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
          description: that an update to the spec would return
    TryProbes:
      type: object
      description: TryProbes is the optional body of POST /services/{id}/health/try, which runs each probe once against the running tasks of a service. The results count for nothing.
      properties:
        Spec:
          $ref: '#/components/schemas/ServiceSpec'
          description: Spec has the probes to try, and is checked like that of an update. The default is the service's own.
        Tasks:
          type: array
          description: Tasks selects tasks by name ("web.1"), by ID or by a prefix of it. Empty selects all.
          items: {type: string}
    UnwritableMount:
      type: object
      description: UnwritableMount is a directory that a task has mounted for writing, and that belongs to another user.
      required: [target, source, owner, user]
      properties:
        owner:
          $ref: '#/components/schemas/UserAndGroup'
        source:
          type: string
          description: on its node
        target:
          type: string
          description: in the task
        user:
          $ref: '#/components/schemas/UserAndGroup'
        volume:
          type: string
          description: '"" for a bind mount'
    UpdateState:
      type: string
      description: As in Docker's Engine API.
      enum: [updating, paused, completed, rollback_started, rollback_paused, rollback_completed]
    UpdateStatus:
      type: object
      description: As in Docker's Engine API.
      properties:
        CompletedAt:
          type: string
          format: date-time
        Message:
          type: string
        StartedAt:
          type: string
          format: date-time
        State:
          $ref: '#/components/schemas/UpdateState'
    UpdateVolume:
      type: object
      description: UpdateVolume is the request of POST /satl/v1/volumes/{name}/update.
      properties:
        AddLabels:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
        Options:
          type: object
          description: driver options to change, such as size
          additionalProperties: {type: string}
        RemoveLabels:
          anyOf: [{type: array, items: {type: string}}, {type: "null"}]
    Usage:
      type: object
      description: Usage is what the tasks of a service use together.
      required: [CPU, Memory]
      properties:
        CPU:
          type: number
          format: double
          description: cores, the mean since the step before
        Memory:
          type: integer
          format: int64
          description: bytes
    UsageData:
      type: object
      description: As in Docker's Engine API.
      required: [RefCount, Size]
      properties:
        RefCount:
          type: integer
          format: int64
        Size:
          type: integer
          format: int64
    UserAndGroup:
      type: object
      description: UserAndGroup is a user and a group.
      required: [uid, gid]
      properties:
        gid:
          type: integer
          format: int64
        uid:
          type: integer
          format: int64
    Verdict:
      type: object
      description: Verdict is what the leader concludes about the current revision of a service.
      required: [Outcome]
      properties:
        BrokenAt:
          type: string
          format: date-time
          description: BrokenAt is the last evidence that its tasks do not work, although they have had their chance, such as a second crash in a row. It is also set after the revision has completed.
        Outcome:
          $ref: '#/components/schemas/Outcome'
    Version:
      type: object
      description: 'Version is a version of a service''s spec: the current one, the previous one, or one that still has tasks or reports.'
      required: [Version, Revision, Image, State, Failed, Running, Reports]
      properties:
        Failed:
          type: boolean
          description: tasks failed during its rollout
        Image:
          type: string
        Reports:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Report'}}, {type: "null"}]
          description: in order of arrival
        Revision:
          type: integer
          format: int64
          description: to which it belongs; 0 if that is no longer kept
        Running:
          type: integer
          format: int64
          description: number of running tasks
        State:
          type: string
          description: '"current", "previous", "earlier"'
        Update:
          $ref: '#/components/schemas/UpdateStatus'
          description: only for the current version
        Version:
          type: integer
          format: int64
          description: as Version.Index in `service inspect`
    Versions:
      type: object
      description: Versions is the response of GET /satl/v1/services/{id}/versions.
      required: [ID, Name, Versions, Revisions]
      properties:
        ID:
          type: string
        Name:
          type: string
        Revisions:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Revision'}}, {type: "null"}]
          description: oldest first
        Versions:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/Version'}}, {type: "null"}]
          description: newest first
    Volume:
      type: object
      description: 'Volume is an element of the response of GET /satl/v1/volumes: a volume on one node.'
      required: [Name, NodeID, Node, Storage, Created, Labels, Options, Size, Users, Snapshots]
      properties:
        Created:
          type: string
          format: date-time
        Labels:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
        Last:
          type: string
          format: date-time
          description: when the newest snapshot was taken
        Mountpoint:
          type: string
          description: where the data is on its node
        Name:
          type: string
        Node:
          type: string
          description: the node's name
        NodeID:
          type: string
        Options:
          anyOf: [{type: object, additionalProperties: {type: string}}, {type: "null"}]
        Problem:
          type: string
          description: why the volume cannot be used now, and what to do
        Size:
          type: integer
          format: int64
          description: bytes that the data takes; -1 is unknown
        Snapshots:
          type: integer
          format: int64
          description: how many there are
        Space:
          $ref: '#/components/schemas/SpaceLevel'
          description: '"low" or "full" if it is short of space; Warnings then has the numbers'
        Storage:
          type: string
          description: '"directory", "btrfs", "zfs" or "device"'
        Users:
          anyOf: [{type: array, items: {$ref: '#/components/schemas/VolumeUser'}}, {type: "null"}]
          description: containers that have the volume, running or not
        Waiting:
          type: array
          description: tasks that cannot start without the volume
          items: {$ref: '#/components/schemas/VolumeWaiter'}
        Warnings:
          type: array
          description: what needs attention though the volume can be used
          items: {type: string}
    VolumeProgress:
      type: object
      description: VolumeProgress is a line of the response to the requests for a move and a rollback, which end when the tasks run again.
      properties:
        Bytes:
          type: integer
          format: int64
          description: copied so far
        Done:
          type: boolean
        Down:
          $ref: '#/components/schemas/Duration'
          description: from the request to stop the tasks until all of them ran again
        Error:
          type: string
        Status:
          type: string
          description: such as "copying"
    VolumeSnapshot:
      type: object
      description: VolumeSnapshot is an element of the response of GET /satl/v1/volumes/{name}/snapshots, and the response to a request for a new one.
      required: [Name, Created]
      properties:
        Created:
          type: string
          format: date-time
        Name:
          type: string
        Schedule:
          type: string
          description: '"hourly", "daily" ...; "" if it was requested'
    VolumeUser:
      type: object
      description: VolumeUser is a container that has a volume.
      required: [ID, Name, Running]
      properties:
        ID:
          type: string
        Name:
          type: string
          description: such as "web.1" for a task
        Running:
          type: boolean
        TaskID:
          type: string
    VolumeWaiter:
      type: object
      description: VolumeWaiter is a task that waits for a volume.
      required: [TaskID, Name, Reason]
      properties:
        Name:
          type: string
          description: such as "db.1"
        Reason:
          type: string
        TaskID:
          type: string
    Warning:
      type: object
      description: Warning is what the user should know about a request that satld accepts.
      required: [Kind, Advice]
      properties:
        Advice:
          anyOf: [{$ref: '#/components/schemas/Advice'}, {type: "null"}]
          description: what is wrong, and what to do about it
        Key:
          type: string
          description: of a Compose file, if the kind is ignored
        Kind:
          $ref: '#/components/schemas/WarningKind'
        Service:
          type: string
    WarningKind:
      type: string
      description: |-
        WarningKind says what a warning is about, and so when it appears.

        - `lasting`: a fact that holds as long as the service has its spec; it appears when it is new
        - `ignored`: a setting that satld leaves out of the spec; it appears when it is new
        - `rollout`: a lasting fact about updates; it also appears with each one that replaces tasks
        - `change`: what this request changes, or lets go on
        - `loss`: requests or files that this request costs the service
      enum: [lasting, ignored, rollout, change, loss]
    Webhook:
      type: object
      description: Webhook is the body of PUT /satl/v1/notifications/webhook.
      properties:
        After:
          $ref: '#/components/schemas/Duration'
          description: how long a problem lasts before its message; 0 is a minute
        CA:
          type: string
          description: PEM certificates to trust instead of the system's
        Logs:
          type: boolean
          description: messages quote the logs of tasks and the output of probes
        Type:
          $ref: '#/components/schemas/WebhookType'
          description: by default, the URL's host decides
        URL:
          type: string
          description: 'a secret: responses have only its scheme and host'
    WebhookType:
      type: string
      description: |-
        WebhookType is the format of the requests to a webhook.

        - `json`: a Notification
        - `slack`: an incoming webhook of Slack, or of a compatible chat
        - `ntfy`: a topic of ntfy
      enum: [json, slack, ntfy]
