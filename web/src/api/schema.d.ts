// Generated from the OpenAPI schema by `make web-types`. Do not edit.

export interface paths {
    "/api/health": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Check node health
         * @description Check the store and Temporal, which is `unreachable` whenever workflows cannot start. No token is required.
         *
         *     A failing controller makes the node `degraded`, but the response stays 200: a readiness probe must not take away
         *     the API with which the cause is fixed.
         */
        get: operations["getHealth"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/metrics": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get Prometheus metrics
         * @description Return metrics of traffic, applications, providers, the queue and peers, as far as the caller may see them.
         */
        get: operations["getMetrics"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/resource/capacity": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get total capacity
         * @description Return the total capacity of all active providers, in cores, GiB and devices.
         */
        get: operations["compatCapacity"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/resource/providers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List providers
         * @description Return all providers with their status and capacity.
         */
        get: operations["compatProviders"];
        put?: never;
        /**
         * Register a provider
         * @description Register a provider. Credentials in `config` are stored as secrets.
         */
        post: operations["compatAddProvider"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List applications
         * @description Return a summary of every application.
         */
        get: operations["compatApps"];
        put?: never;
        /**
         * Create an application
         * @description Create an application and start importing its repository.
         */
        post: operations["compatCreateApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application
         * @description Return an application's components, dependency graph and metrics.
         */
        get: operations["compatApp"];
        put?: never;
        post?: never;
        /**
         * Delete an application
         * @description Start deleting an application and its volumes.
         */
        delete: operations["compatDeleteApp"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps/{app}/components": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List components
         * @description Return an application's components.
         */
        get: operations["compatComponents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps/{app}/analyze": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Analyze an application
         * @description Analyze an application and wait up to five minutes for the result.
         */
        post: operations["compatAnalyze"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps/{app}/deploy-components": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Deploy components
         * @description Start deploying components and their dependencies.
         *
         *     A component that the last analysis did not find is looked up in the latest commit before the request is rejected.
         */
        post: operations["compatDeployComponents"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/application/apps/{app}/logs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get logs
         * @description Return the last `tail` log lines of each instance.
         */
        get: operations["compatLogs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/peer/nodes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List peers
         * @description Return the other nodes that this node knows, with their providers.
         */
        get: operations["compatPeers"];
        put?: never;
        /**
         * Add a peer
         * @description Contact a node now, and again after every restart. This grants no trust.
         */
        post: operations["compatAddPeer"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/discovery/nodes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List nodes that allow remote access
         * @description Return this node and its peers, except those that are revoked or do not allow remote access.
         */
        get: operations["compatDiscoveredNodes"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/applications": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List applications
         * @description Return every application with its configuration and status.
         */
        get: operations["compatApplications"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/applications/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application
         * @description Return an application's configuration and status.
         */
        get: operations["compatApplication"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/deploy": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Run an application
         * @description Start a stopped application at its last revision, or deploy the latest commit of any other.
         */
        post: operations["compatDeploy"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/tasks": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List tasks
         * @description Return the newest 1,000 tasks, newest first.
         */
        get: operations["compatListTasks"];
        put?: never;
        /**
         * Create a task
         * @description Queue a task. One that can never fit is refused.
         */
        post: operations["compatCreateTask"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/tasks/{task_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a task
         * @description Return a task with its status.
         */
        get: operations["compatGetTask"];
        put?: never;
        post?: never;
        /**
         * Delete a task
         * @description Stop a task, wait for it, and delete it with its log. If it has not ended 30 s after its grace period: 409.
         */
        delete: operations["compatDeleteTask"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/tasks/{task_id}/stop": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Stop a task
         * @description Request that a task stops, and keep its record and log.
         */
        post: operations["compatStopTask"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/tasks/{task_id}/logs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a task's output
         * @description Return the last lines of standard output and standard error, oldest first.
         */
        get: operations["compatGetTaskLogs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/gpu-claims": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List GPU claims
         * @description Return the newest 1,000 claims, newest first.
         */
        get: operations["compatListGpuClaims"];
        put?: never;
        /**
         * Create a GPU claim
         * @description Store a claim in the phase `Pending`. One that can never fit is refused.
         */
        post: operations["compatCreateGpuClaim"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/gpu-claims/{claim_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a GPU claim
         * @description Return a claim with its status.
         */
        get: operations["compatGetGpuClaim"];
        put?: never;
        post?: never;
        /**
         * Delete a GPU claim
         * @description Release a claim, wait for it, and delete it. If it has not ended 30 s after its grace period: 409.
         */
        delete: operations["compatDeleteGpuClaim"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/containers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Start a container on this node
         * @description Create a claim on this node's own engine, and respond once it runs. It does not wait for capacity.
         */
        post: operations["compatCreateContainer"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/endpoints": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List endpoints
         * @description Return the gateway's endpoints with their health and load.
         */
        get: operations["compatListEndpoints"];
        put?: never;
        /**
         * Add an external endpoint
         * @description Add an external server to a component's load balancing.
         *
         *     The server must listen on the component's ports. It receives traffic until it is removed or the component is
         *     stopped.
         */
        post: operations["compatAddEndpoint"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/endpoints/{instance}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Update an endpoint
         * @description Set an endpoint's load-balancing weight.
         */
        put: operations["compatChangeEndpoint"];
        post?: never;
        /**
         * Remove an external endpoint
         * @description Drain an external endpoint, then delete it.
         */
        delete: operations["compatRemoveEndpoint"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/routes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List routes
         * @description Return the routes created by deployments (`derived`) and those added by users.
         */
        get: operations["compatListRoutes"];
        put?: never;
        /**
         * Add a route
         * @description Add a route that sends a component's matching requests to weighted backends.
         */
        post: operations["compatAddRoute"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/routes/{route_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Replace a route
         * @description Replace a user-defined route.
         */
        put: operations["compatChangeRoute"];
        post?: never;
        /**
         * Remove a route
         * @description Remove a user-defined route. Its requests go to the component again.
         */
        delete: operations["compatRemoveRoute"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/domains": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List domains
         * @description Return the domains with their state and certificate details.
         */
        get: operations["compatListDomains"];
        put?: never;
        /**
         * Add a domain
         * @description Serve a component under a domain.
         *
         *     Unless a certificate is uploaded, one is issued asynchronously; `state` reports the progress.
         */
        post: operations["compatAddDomain"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/communication/domains/{host}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Update a domain
         * @description Change a domain's target or certificate. An uploaded certificate is kept until it is replaced.
         */
        put: operations["compatChangeDomain"];
        post?: never;
        /**
         * Remove a domain
         * @description Stop serving a domain and delete its certificate.
         */
        delete: operations["compatRemoveDomain"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/node": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get node information
         * @description Return the node's identity, version and current time.
         */
        get: operations["getNode"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List applications
         * @description Return the matching applications with their recent traffic, and the number in each status.
         *
         *     The applications that run resources are left out.
         */
        get: operations["listApps"];
        put?: never;
        /**
         * Create an application
         * @description Create an application from a Git repository in the selected project, and start its import.
         */
        post: operations["createApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application
         * @description Return an application's status, components, addresses and latest deployment.
         */
        get: operations["getApp"];
        put?: never;
        post?: never;
        /**
         * Delete an application
         * @description Start deleting an application. With `keep_data=false`, delete its volumes too.
         */
        delete: operations["deleteApp"];
        options?: never;
        head?: never;
        /**
         * Set the title and description
         * @description Set an application's title and description. Nothing is deployed.
         */
        patch: operations["patchApp"];
        trace?: never;
    };
    "/api/v1/apps/{app}/discard": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Discard an imported application
         * @description Start deleting an application that has never been deployed successfully and has no instances.
         *
         *     Its volumes are kept. If it has firewall rules or domains, the caller must be allowed to remove those.
         */
        post: operations["discardApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/components": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List components
         * @description Return an application's components and their instances.
         */
        get: operations["listComponents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/import": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Import the latest commit
         * @description Start fetching the repository, optionally with a different ref or credential.
         */
        post: operations["importApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/analyze": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Analyze the imported commit
         * @description Start detecting the components of the most recently imported commit. The body's variables are not stored.
         */
        post: operations["analyzeApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/analysis": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the analysis
         * @description Return the detected components and edges, with the evidence for each fact.
         *
         *     `variables_digest`, from the result of an analysis run, selects the variables of that run over the stored ones.
         *     Variables, commands, files and the evidence are left out without `app.configure`.
         */
        get: operations["getAnalysis"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/refs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * List a repository's branches and tags
         * @description Return the branches and tags of a repository, under the same URL and credential rules as an import.
         */
        post: operations["listRefs"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/analyses": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Analyze a repository
         * @description Detect a repository's components and return the analysis directly. Nothing is stored.
         */
        post: operations["analyzeRepository"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/plan": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Plan a deployment
         * @description Return the operations that a deployment would perform, without performing them.
         */
        post: operations["planApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/deploy": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Deploy
         * @description Start a deployment.
         */
        post: operations["deployApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/stop": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Stop an application
         * @description Start removing the application's instances. Volumes are kept. `keep_containers` is as for a deployment.
         */
        post: operations["stopApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/start": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Start a stopped application
         * @description Start deploying the revision that ran last.
         */
        post: operations["startApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/retry": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Retry the last deployment
         * @description Repeat the last deployment request, optionally with different overrides. Healthy instances are kept.
         */
        post: operations["retryApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/rollback": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Roll back to an earlier revision
         * @description Start deploying an earlier revision, by default the last successful one.
         */
        post: operations["rollbackApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/scale": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Scale components
         * @description Start changing replica counts, on the current revision's commit. An autoscaled component is refused.
         */
        post: operations["scaleApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/restart": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Restart an application or component
         * @description Start replacing the instances of the running revision, without a fetch or a build. Jobs do not run again.
         */
        post: operations["restartApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/cancel": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Cancel the running deployment
         * @description Cancel the change in progress and roll back its effects, or else cancel an import.
         *
         *     An application whose first import is cancelled is deleted again.
         */
        post: operations["cancelChange"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/deployments": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List deployments
         * @description Return an application's deployments, newest first, even after the application is deleted.
         */
        get: operations["listDeployments"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/deployments": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the deployments of all applications
         * @description Return the deployments of all existing applications, most recently started first.
         */
        get: operations["listRecentDeployments"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/deployments/{deployment_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a deployment
         * @description Return a deployment's status, progress, timeline and failure.
         */
        get: operations["getDeployment"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/deployments/{deployment_id}/plan": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a deployment's plan
         * @description Return the plan that a deployment executed. Its specs are left out without `app.configure`.
         */
        get: operations["getDeploymentPlan"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/deployments/{deployment_id}/builds/{component}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a deployment's build log
         * @description Return the output so far of the build that a deployment ran for a component, which is empty if it ran none.
         */
        get: operations["getDeploymentBuildLog"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/instances": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List instances
         * @description Return an application's instances.
         */
        get: operations["listInstances"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/revisions": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List revisions
         * @description Return an application's revisions, newest first.
         *
         *     Overrides, variables, commands and files are left out without `app.configure`.
         */
        get: operations["listRevisions"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/revisions/{number}/changes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Compare two revisions
         * @description Return the changes from revision `since` to this one. A secret is reported as changed, without its value.
         */
        get: operations["diffRevisions"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/runs/{workflow_id}/{run_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a run's progress
         * @description Return a run's current progress or final status.
         */
        get: operations["getRun"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/runs/{workflow_id}/{run_id}/events": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Follow a run
         * @description Stream a run's progress as server-sent events.
         *
         *     `progress` events carry the progress; the final `done` event carries `{progress, result}`. A result can
         *     contain overrides, so it is null without `app.configure`.
         */
        get: operations["followRun"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/events": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List or follow events
         * @description Return an application's events, even after it is deleted; with `follow`, stream them.
         *
         *     `after` or the `Last-Event-ID` header resumes after an event ID.
         */
        get: operations["listEvents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/events/recent": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Search events, newest first
         * @description Return an application's newest matching events, even after it is deleted.
         */
        get: operations["listRecentEvents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/node/events": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List or follow node events
         * @description Return the joins, failures, returns, departures and revocations of peers; with `follow`, stream them.
         *
         *     Nodes that share a database share this log; `data.node` names the one that observed an event.
         */
        get: operations["listNodeEvents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/node/events/recent": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List node events, newest first
         * @description Return the newest events about peers and this node's membership.
         */
        get: operations["listRecentNodeEvents"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/logs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get or follow logs
         * @description Return the last `tail` matching lines of each replica; with `follow`, stream new lines too.
         *
         *     The retained lines of former instances and of scheduled jobs are included.
         */
        get: operations["getLogs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/components/{component}/build-log": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a build log
         * @description Return the output of a component's current or last build.
         */
        get: operations["getBuildLog"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/components/{component}/exec": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Run a command in a component
         * @description Run a command in one instance and return its output and exit code when it exits. Not idempotent.
         *
         *     A WebSocket on the same path streams input and output; see `iarnet/runtime/exec_protocol.py`.
         */
        post: operations["execute"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/settings": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get overrides
         * @description Return an application's overrides. Secrets appear by name only.
         */
        get: operations["getSettings"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        /**
         * Update overrides
         * @description Merge overrides for the next deployment. Setting a key's value clears its secret, and vice versa.
         */
        patch: operations["patchSettings"];
        trace?: never;
    };
    "/api/v1/apps/{app}/env": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List environment variables
         * @description Return the variables that were set on an application and its components, without the values of secrets.
         */
        get: operations["listVariables"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        /**
         * Set and remove environment variables
         * @description Start applying variables to the running commit or, if nothing runs, store them for the next start.
         *
         *     A request that is refused changes nothing.
         */
        patch: operations["patchVariables"];
        trace?: never;
    };
    "/api/v1/communication/endpoints": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List endpoints
         * @description Return the gateway's endpoints with their health and load.
         */
        get: operations["listEndpoints"];
        put?: never;
        /**
         * Add an external endpoint
         * @description Add an external server to a component's load balancing.
         *
         *     The server must listen on the component's ports. It receives traffic until it is removed or the component is
         *     stopped.
         */
        post: operations["addEndpoint"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/communication/endpoints/{instance}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Update an endpoint
         * @description Set an endpoint's load-balancing weight.
         */
        put: operations["changeEndpoint"];
        post?: never;
        /**
         * Remove an external endpoint
         * @description Drain an external endpoint, then delete it.
         */
        delete: operations["removeEndpoint"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/communication/routes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List routes
         * @description Return the routes created by deployments (`derived`) and those added by users.
         */
        get: operations["listRoutes"];
        put?: never;
        /**
         * Add a route
         * @description Add a route that sends a component's matching requests to weighted backends.
         */
        post: operations["addRoute"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/communication/routes/{route_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Replace a route
         * @description Replace a user-defined route.
         */
        put: operations["changeRoute"];
        post?: never;
        /**
         * Remove a route
         * @description Remove a user-defined route. Its requests go to the component again.
         */
        delete: operations["removeRoute"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/communication/domains": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List domains
         * @description Return the domains with their state and certificate details.
         */
        get: operations["listDomains"];
        put?: never;
        /**
         * Add a domain
         * @description Serve a component under a domain.
         *
         *     Unless a certificate is uploaded, one is issued asynchronously; `state` reports the progress.
         */
        post: operations["addDomain"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/communication/domains/{host}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Update a domain
         * @description Change a domain's target or certificate. An uploaded certificate is kept until it is replaced.
         */
        put: operations["changeDomain"];
        post?: never;
        /**
         * Remove a domain
         * @description Stop serving a domain and delete its certificate.
         */
        delete: operations["removeDomain"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/firewall": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List firewall rules
         * @description Return the application's rules, and whether each is in force.
         */
        get: operations["listFirewallRules"];
        put?: never;
        /**
         * Add a firewall rule
         * @description Store a rule, wait up to 15 seconds for the providers to confirm it, and return its status.
         *
         *     A rule is refused if a provider on which the application runs cannot enforce it. An `allow-app` rule also needs
         *     the permission `firewall.write` on its source. Its `port` may be omitted if the component has only one.
         */
        post: operations["addFirewallRule"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/firewall/{rule_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Remove a firewall rule
         * @description Delete a rule, and wait up to 15 seconds for the providers to lift it.
         */
        delete: operations["removeFirewallRule"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List services
         * @description Return components that have a port, resources that have a server, and external services.
         */
        get: operations["listServices"];
        put?: never;
        /**
         * Register an external service
         * @description Create or replace an external service, and return it after its first health check.
         *
         *     An endpoint on the node's machine, or in a private network that is not in `service_gateway.allowed_networks`,
         *     needs the permission `service.register_private`.
         */
        post: operations["registerService"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/call": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Call a service
         * @description Send an HTTP request to a healthy endpoint, and return its response, whatever its status.
         *
         *     Redirects are not followed. The response may have at most 3 MiB.
         */
        post: operations["callService"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/{service}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a service
         * @description Return a service with the health of its endpoints.
         */
        get: operations["getService"];
        put?: never;
        post?: never;
        /**
         * Remove an external service
         * @description Delete an external service's registration, configuration and key.
         */
        delete: operations["deregisterService"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/{service}/renew": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Renew an external service
         * @description Start the service's TTL again, also after it has expired.
         */
        post: operations["renewService"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/{service}/key": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Expose a service for direct calls
         * @description Create a key with which clients call the service at the gateway's own address, without the API.
         */
        post: operations["exposeService"];
        /**
         * Stop direct calls to a service
         * @description Delete the service's key.
         */
        delete: operations["unexposeService"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/{service}/config": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get or watch a service's configuration
         * @description Return the newest version of the configuration, or the given `version`.
         *
         *     With `follow`, stream the newest version and every later one. `version` or the `Last-Event-ID` header then names
         *     the one that the client has, and the stream starts after it.
         */
        get: operations["getServiceConfig"];
        /**
         * Set a service's configuration
         * @description Store the values as the next version, unless the newest one has them. They are not encrypted.
         */
        put: operations["setServiceConfig"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/services/{service}/config/versions": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the versions of a service's configuration
         * @description Return the last 100 versions.
         */
        get: operations["listServiceConfigs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/resource-types": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List resource types
         * @description Return the types from which this node creates resources, with their settings.
         */
        get: operations["listResourceTypes"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/resources": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List resources
         * @description Return databases, stores and held capacity with their status.
         */
        get: operations["listManagedResources"];
        put?: never;
        /**
         * Create or register a resource
         * @description Create a resource in the selected project.
         *
         *     A plugin's type, a path and a private address also need `node.attach_resources`, and capacity needs `task.run`.
         */
        post: operations["createManagedResource"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/resources/{resource}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a resource
         * @description Return a resource's settings, status and bound applications.
         */
        get: operations["getManagedResource"];
        put?: never;
        post?: never;
        /**
         * Delete a resource
         * @description Delete a resource that is bound to no application. An external database or store is only forgotten.
         */
        delete: operations["deleteManagedResource"];
        options?: never;
        head?: never;
        /**
         * Change a resource's settings
         * @description Start deploying a resource with changed settings. A backup precedes a new major version.
         */
        patch: operations["updateManagedResource"];
        trace?: never;
    };
    "/api/v1/alerts": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List alerts
         * @description Return the pending and firing alerts. Those of the node need the permission in all projects.
         */
        get: operations["listAlerts"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-rules": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List alert rules
         * @description Return the rules of the projects, and the built-in and the node's rules that apply to them.
         */
        get: operations["listAlertRules"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-rules/{name}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Create or replace an alert rule
         * @description Store a rule. With the name of a built-in rule, it takes that rule's place.
         */
        put: operations["setAlertRule"];
        post?: never;
        /**
         * Remove an alert rule
         * @description Remove a rule, which resolves its alerts. A built-in rule that it has replaced applies again.
         */
        delete: operations["removeAlertRule"];
        options?: never;
        head?: never;
        /**
         * Enable or disable an alert rule
         * @description Enable or disable a rule. For a built-in rule or one of the node, this stores a copy that takes its place.
         */
        patch: operations["switchAlertRule"];
        trace?: never;
    };
    "/api/v1/alert-silences": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List silences
         * @description Return the silences that have not ended.
         */
        get: operations["listAlertSilences"];
        put?: never;
        /**
         * Silence alerts
         * @description Hold back the notifications of matching alerts. Those that still fire when the silence ends are sent then.
         */
        post: operations["addAlertSilence"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-silences/{silence_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * End a silence
         * @description End a silence now.
         */
        delete: operations["removeAlertSilence"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-receivers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List alert receivers
         * @description Return the receivers, without their URLs.
         */
        get: operations["listAlertReceivers"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-receivers/{name}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Create or replace an alert receiver
         * @description Store a receiver without contacting it. One that is replaced keeps its queued notifications.
         *
         *     A private or loopback address also needs the permission `node.notify_private`.
         */
        put: operations["setAlertReceiver"];
        post?: never;
        /**
         * Remove an alert receiver
         * @description Remove a receiver with its URL and its queued notifications.
         */
        delete: operations["removeAlertReceiver"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/alert-receivers/{name}/test": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Send a test notification
         * @description Send a test notification now. If it arrives, the receiver's queue is delivered without further delay.
         */
        post: operations["testAlertReceiver"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backups": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List backups
         * @description Return all backups, or those of one application or resource, including deleted ones.
         */
        get: operations["listBackups"];
        put?: never;
        /**
         * Back up an application or a resource
         * @description Start a backup. It holds the application's lock, so no deployment can run at the same time.
         */
        post: operations["createBackup"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backups/{backup_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a backup
         * @description Return a backup with its parts.
         */
        get: operations["getBackup"];
        put?: never;
        post?: never;
        /**
         * Delete a backup
         * @description Mark a backup for deletion. It is listed as `deleting` until its data has been removed from the target.
         */
        delete: operations["deleteBackup"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backups/{backup_id}/verify": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Verify a backup
         * @description Restore a backup into a scratch instance and check its health. The application's data is not touched.
         *
         *     If the application and its volumes are deleted, the backup is only read and compared with its checksums. A project
         *     verifies one backup at a time.
         */
        post: operations["verifyBackup"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backups/{backup_id}/restore": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Restore a backup
         * @description Verify a backup, back up the current data, and replace it. The backup stays within its project.
         *
         *     An application that is not running is started. One that is missing is created with the backup's configuration,
         *     secrets and bound resources, which needs the same permissions as setting them. Its triggers stay paused.
         */
        post: operations["restoreBackup"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/restores": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List restores and verifications
         * @description Return all restores and verifications, or those of one backup. They are deleted with their backup.
         */
        get: operations["listRestores"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-schedules": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List backup schedules
         * @description Return all schedules, or that of one application or resource.
         */
        get: operations["listBackupSchedules"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-schedules/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Set a backup schedule
         * @description Replace the schedule of an application or a resource. Its retention applies after the next scheduled backup.
         */
        put: operations["setBackupSchedule"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-targets": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List backup targets
         * @description Return the targets, including the `local` one of each project.
         */
        get: operations["listBackupTargets"];
        put?: never;
        /**
         * Add a backup target
         * @description Open the restic repository at a location, or create one, and store the target if that works.
         *
         *     The backups in it are then listed. A directory, an HTTP URL and a private address also need the permission
         *     `node.store_backups`.
         */
        post: operations["addBackupTarget"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-targets/scan": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Find the backups of other nodes
         * @description Bring the list of backups up to date with the added targets now. The node also does so every 15 minutes.
         */
        post: operations["scanBackupTargets"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-targets/{target}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Remove a backup target
         * @description Remove a target that holds only imported backups. Its repository and key stay, for a target of that name.
         */
        delete: operations["removeBackupTarget"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/backup-targets/{target}/key": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Reveal the key of a backup target
         * @description Return the password with which restic reads the target without a node. The request is audited.
         */
        post: operations["revealBackupTargetKey"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/autoscalers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List autoscalers
         * @description Return the application's autoscalers. They are evaluated every 10 seconds.
         */
        get: operations["listAutoscalers"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/autoscalers/{component}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Autoscale a component
         * @description Create or replace a component's autoscaler. While it exists, the component cannot be scaled manually.
         */
        put: operations["setAutoscaler"];
        post?: never;
        /**
         * Stop autoscaling a component
         * @description Delete a component's autoscaler. Its replicas stay until it is scaled or the application is deployed.
         */
        delete: operations["deleteAutoscaler"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/node/prune": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Remove expired images, commits and records
         * @description Apply the `retention` settings now, on every node that shares this store, and wait for the result.
         */
        post: operations["pruneNode"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/catalog": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List backing services
         * @description Return the databases, caches and message brokers that can be added to an application.
         */
        get: operations["listCatalogServices"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/draft": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Preview overrides
         * @description Return the components with overrides applied, and what prevents their deployment. No override is stored.
         *
         *     The commit is the running one or, if there is none, the latest import.
         */
        post: operations["previewDraft"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/export": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Export as iarnet.yaml
         * @description Return the components with overrides applied as an `iarnet.yaml`, without the values of secrets.
         */
        post: operations["exportDraft"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/push": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the settings of deploy on push
         * @description Return whether the application has a webhook, and whether its repository is polled.
         */
        get: operations["getPushSettings"];
        /**
         * Enable deploy on push
         * @description Replace the settings. A new webhook gets a secret, which only this response contains.
         */
        put: operations["enablePush"];
        post?: never;
        /**
         * Disable deploy on push
         * @description Stop polling, delete the webhook's secret and drop the pending deliveries. A running deployment continues.
         */
        delete: operations["disablePush"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/push/deliveries": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List deliveries
         * @description Return the recent webhook requests, and the polls that found a new commit or an error.
         */
        get: operations["listDeliveries"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/webhooks": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Receive a webhook
         * @description Store a push or pull request event from GitHub, GitLab, Gitea or Bitbucket.
         *
         *     The host's signature takes the place of a token. The node then asks the application's own repository for the
         *     newest commit.
         */
        post: operations["receiveWebhook"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/moves": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List moves
         * @description Return the newest moves of all applications, or of one.
         */
        get: operations["listMoves"];
        put?: never;
        /**
         * Move components
         * @description Start moving components and their volumes to another provider. The source is kept until it is confirmed.
         */
        post: operations["startMove"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/moves/plan": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Preview a move
         * @description Return the components and volumes that would move. The target's capacity is checked only by the move itself.
         */
        post: operations["planMove"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/moves/{app}/{move_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a move
         * @description Return a move with its step and the bytes copied so far.
         */
        get: operations["getMove"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/moves/{app}/{move_id}/cancel": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Cancel a move
         * @description Cancel a move that has not switched to its target. The components keep running, or restart, on the source.
         */
        post: operations["cancelMove"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/moves/{app}/{move_id}/confirm": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Confirm a move
         * @description Delete the copy that is not in use (`spare_copy`), which after a successful move is the source.
         *
         *     If its provider is unavailable, `force` deletes only the records, and leaves the data there.
         */
        post: operations["confirmMove"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/rollouts": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List rollouts
         * @description Return the newest rollouts of all applications, or of one.
         */
        get: operations["listRollouts"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/rollouts/{app}/{rollout_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a rollout
         * @description Return a rollout with its weights and the result of its last analysis.
         */
        get: operations["getRollout"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/rollouts/{app}/{rollout_id}/promote": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Promote a rollout
         * @description Send all requests to the new revision. If it already has them, remove the stable revision now.
         */
        post: operations["promoteRollout"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/rollouts/{app}/{rollout_id}/abort": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Abort a rollout
         * @description Send all requests to the stable revision, and start removing the new one.
         */
        post: operations["abortRollout"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/bindings": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the bindings of an application
         * @description Return the resources that are bound to an application, and whether each binding is in effect.
         */
        get: operations["listAppBindings"];
        put?: never;
        /**
         * Bind a resource
         * @description Start binding a resource of the application's project. A running application is deployed again with it.
         *
         *     If that fails, the binding is removed again. `copy_data` replaces the resource's data after a backup, and also
         *     needs the permission `resource.delete`.
         */
        post: operations["bindResource"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/bindings/{bound}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Unbind a resource
         * @description Start removing a binding. It stays if the application does not start without it. No data is deleted.
         */
        delete: operations["unbindResource"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/resources/{resource}/bindings": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the bindings of a resource
         * @description Return the applications that a resource is bound to, and whether each binding is in effect.
         */
        get: operations["listResourceBindings"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/resources/{resource}/rotate": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Rotate the credentials of a resource
         * @description Start changing a resource's password. Its server restarts, and then each application that uses it.
         */
        post: operations["rotateResourceCredentials"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/environments": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List environments and previews
         * @description Return all environments of an application, which may be named by any of them.
         */
        get: operations["listEnvironments"];
        put?: never;
        /**
         * Create an environment
         * @description Create the application `APP-NAME`, which inherits this one's settings, and start its import.
         *
         *     If the import fails, the environment is deleted again.
         */
        post: operations["createEnvironment"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/promote": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Promote a revision of another environment
         * @description Start deploying the commit and the images of another environment, with this one's settings and data.
         */
        post: operations["promoteEnvironment"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/preview-policy": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the policy for previews
         * @description Return how an application's previews are created. By default, they are created only on request.
         */
        get: operations["getPreviewPolicy"];
        /**
         * Set the policy for previews
         * @description Replace the policy. Existing previews keep their domain, their databases and what they inherit.
         *
         *     Databases need the permissions `resource.create` and `resource.bind`, and from a backup also `backup.restore`.
         */
        put: operations["setPreviewPolicy"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/previews": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Deploy a preview of a branch
         * @description Create the preview of a branch or renew its TTL, and start deploying the branch's latest commit.
         *
         *     If the preview has databases, this needs the same permissions for them as setting the policy does.
         */
        post: operations["createPreview"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/previews/{preview}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Delete a preview
         * @description Mark a preview for deletion with its data. The deletion starts when no change of it is running.
         */
        delete: operations["deletePreview"];
        options?: never;
        head?: never;
        /**
         * Set the TTL of a preview
         * @description Change when a preview is deleted. Nothing is deployed.
         */
        patch: operations["patchPreview"];
        trace?: never;
    };
    "/api/v1/registries": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List registry credentials
         * @description Return each registry for which the project has a credential, with its username.
         */
        get: operations["listRegistries"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/registries/{registry}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Log in to a registry
         * @description Store a project's credential for pulls, base images and pull secrets, replacing its previous one.
         *
         *     The credentials of the project `default` also serve the node's pushes to `builds.registry`.
         */
        put: operations["putRegistry"];
        post?: never;
        /**
         * Log out of a registry
         * @description Delete a credential. The pull secrets of existing pods keep it until those are replaced.
         */
        delete: operations["deleteRegistry"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/authority": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the internal CA certificate
         * @description Return the internal CA's certificate. The CA is created on first use.
         */
        get: operations["getAuthority"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List providers
         * @description Return all providers and registrations, and the providers that live peers advertise.
         */
        get: operations["listProviders"];
        put?: never;
        /**
         * Add a provider
         * @description Register a provider and connect to it. Credentials in `config` are stored as secrets.
         */
        post: operations["addProvider"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/connection-tests": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Test a provider before adding it
         * @description Connect to a provider without registering it, and return the result of each check. Nothing is stored.
         */
        post: operations["testConnection"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a provider
         * @description Return a provider's last known state.
         */
        get: operations["getProvider"];
        put?: never;
        post?: never;
        /**
         * Remove a provider
         * @description Disconnect a provider and delete its registration and the credentials that were submitted with it.
         */
        delete: operations["removeProvider"];
        options?: never;
        head?: never;
        /**
         * Edit a provider
         * @description Change a registered provider's details, labels, attributes or credentials, without restarting it.
         */
        patch: operations["editProvider"];
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/refresh": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Refresh a provider
         * @description Check and measure a provider now. If this node does not monitor it, return its last reported state.
         */
        post: operations["refreshProvider"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/cordon": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Cordon a provider
         * @description Keep new applications, tasks, claims and allocations off a provider. What is there keeps running.
         */
        put: operations["cordonProvider"];
        post?: never;
        /**
         * Uncordon a provider
         * @description Remove this node's cordon. Nothing moves back, and a cordon of the provider's owner stays.
         */
        delete: operations["uncordonProvider"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/drain-plan": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Plan the drain of a provider
         * @description Return the moves that would empty a provider, and what they would leave. Nothing is changed.
         *
         *     To drain the provider, pass the moves to `POST /api/v1/providers/{provider_id}/drain`.
         */
        get: operations["planDrain"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/drain": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a provider's latest drain
         * @description Return the running or most recent drain, with the state of each move.
         */
        get: operations["getDrain"];
        put?: never;
        /**
         * Drain a provider
         * @description Cordon a provider, and run the moves one at a time until one fails. This continues without the client.
         */
        post: operations["startDrain"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/drain/cancel": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Cancel a drain
         * @description Start no further move. The running one finishes, and the provider stays cordoned.
         */
        post: operations["cancelDrain"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/test": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Test a provider
         * @description Check a provider now and return its latency and missing permissions, or why it is unreachable.
         */
        post: operations["testProvider"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/workloads": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List what runs where
         * @description Return the instances of each component and the active tasks on each provider, or on one `provider`.
         */
        get: operations["listWorkloads"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/capacity": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get total capacity
         * @description Return the total, used, available and reserved capacity of all active providers, each machine once.
         */
        get: operations["getCapacity"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/reconciliation": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Plan a reconciliation
         * @description Report drift and the actions that would repair it, without changing anything.
         */
        get: operations["planReconciliation"];
        put?: never;
        /**
         * Reconcile providers
         * @description Repair drift and report the outcome of each action.
         */
        post: operations["reconcile"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/secrets": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List secrets
         * @description Return the names of a project's secrets, except those of secret variables and registries.
         */
        get: operations["listSecrets"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/secrets/{name}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Store a secret
         * @description Create or overwrite a secret, and list the applications that need a deployment to get the new value.
         */
        put: operations["putSecret"];
        post?: never;
        /**
         * Delete a secret
         * @description Delete a secret; with `force`, even if it is in use.
         */
        delete: operations["deleteSecret"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/volumes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List volumes
         * @description Return all volumes, or those of one application, including deleted applications.
         */
        get: operations["listVolumes"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/volumes/{app}/{component}/{volume}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Delete a volume
         * @description Delete an orphaned volume with its data. `provider` is required if several providers have the volume.
         *
         *     With `force`, also delete an idle volume. If the provider is unavailable, `force` deletes only the record, which
         *     otherwise ties the component to that provider.
         */
        delete: operations["deleteVolume"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/volumes/{app}/confirm": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Confirm the location of volumes
         * @description Tell a restored node where a component's volumes are, so that it may start the component. No data changes.
         */
        post: operations["confirmVolumes"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/replay": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Replay a run
         * @description Replay a run's history against the current code and report any difference.
         */
        post: operations["replayRun"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/volumes/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Turn directories into volumes
         * @description Start deploying the current revision with a volume for each directory that is not in one.
         *
         *     The component stops. The volumes then get the files of its instances, its saved files and those of its image.
         */
        post: operations["createVolumes"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/saved-files": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List saved files
         * @description Return the files that the removed instances of one or all applications had written outside their volumes.
         */
        get: operations["listSavedFiles"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/saved-files/{app}/{files_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Download saved files
         * @description Return the files as a tar archive. The application has chosen their names and content.
         */
        get: operations["downloadSavedFiles"];
        put?: never;
        post?: never;
        /**
         * Delete saved files
         * @description Delete an archive or a kept container before it expires.
         */
        delete: operations["deleteSavedFiles"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/resources": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List resources
         * @description Return the host's hardware and network interfaces, and all providers with their status and capacity.
         */
        get: operations["listResources"];
        put?: never;
        /**
         * Add a resource
         * @description Test the connection, and then register the provider. If the test fails, nothing is stored.
         */
        post: operations["addResource"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/usage": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the usage of all applications
         * @description Return the current usage of every application.
         */
        get: operations["listAppUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/usage/tasks": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the usage of running tasks
         * @description Return the reservation and the current usage of every running task.
         */
        get: operations["listTaskUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/usage": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application's usage
         * @description Return the current usage of an application and its components, and each instance's uptime and restarts.
         */
        get: operations["getAppUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/usage/history": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application's usage history
         * @description Return a series for each component or replica. Requests are known only per component.
         */
        get: operations["getAppUsageHistory"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/usage": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a provider's usage
         * @description Return the current usage of a provider's machine, and of this node's instances on it.
         */
        get: operations["getProviderUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/providers/{provider_id}/usage/history": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a provider's usage history
         * @description Return the series `applications` and, if the provider can measure it, `machine`.
         */
        get: operations["getProviderUsageHistory"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/availability": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the availability of all applications
         * @description Return every application's availability by time and by requests.
         */
        get: operations["listAvailability"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/availability": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an application's availability
         * @description Return an application's availability by time and by requests, in total and period by period.
         */
        get: operations["getAppAvailability"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/status": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the status of all applications
         * @description Return the status, uptime, usage and health of every application, as last recorded.
         *
         *     Volumes are measured in the background, at most every 5 minutes. Storage is absent until that has finished.
         */
        get: operations["compatApplicationStatuses"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/host": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the host's hardware
         * @description Return the operating system, CPU, memory, disks and network interfaces of the machine that serves the API.
         */
        get: operations["getHost"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/host/usage": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the host's usage
         * @description Return the latest measurement of CPU, memory, disk and network. It is taken every `resources.interval`.
         */
        get: operations["getHostUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/host/usage/history": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the host's usage history
         * @description Return the mean usage in each step of a range.
         */
        get: operations["getHostUsageHistory"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/node": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get node information
         * @description Return the node's ID, name, address and location.
         */
        get: operations["compatNode"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/resources/usage": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the host's usage
         * @description Return the latest measurement of CPU, memory, disk and network. It is taken every `resources.interval`.
         */
        get: operations["compatHostUsage"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/resources/usage/history": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the host's usage history
         * @description Return the mean usage in each step of a range.
         */
        get: operations["compatHostUsageHistory"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/node/logs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get or follow the node's log
         * @description Return the last `tail` matching entries since the process started; with `follow`, stream new ones too.
         */
        get: operations["getNodeLogs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/peers": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List peers
         * @description Return the other nodes that this node knows, sorted by name.
         */
        get: operations["listPeers"];
        put?: never;
        /**
         * Add a peer
         * @description Contact a node now, and again after every restart. This grants no trust.
         */
        post: operations["addPeer"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/peers/{peer}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a peer
         * @description Return a peer by its ID, name or address.
         */
        get: operations["getPeer"];
        put?: never;
        post?: never;
        /**
         * Forget a peer
         * @description Forget the addresses that were added for a peer, and the peer itself unless it is running.
         *
         *     This revokes nothing: the peer is listed again if it returns.
         */
        delete: operations["forgetPeer"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/peers/{peer}/health": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Check a node's health
         * @description Probe a peer now and return its response time and load. For this node itself, the response time is 0.
         */
        get: operations["checkPeer"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/topology": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the topology
         * @description Return all nodes and this node's round-trip times to them. With `probe`, measure up to 64 of them now.
         */
        get: operations["getTopology"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/methods": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the sign-in methods
         * @description Return the methods that a sign-in page should offer. No token is required.
         */
        get: operations["listSignInMethods"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/login": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Sign in with a password
         * @description Start a session. A wrong password, an unknown user and a disabled user get the same response.
         */
        post: operations["login"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/refresh": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Renew the tokens of a session
         * @description Exchange a refresh token for a new pair. Presenting it a second time ends the session.
         */
        post: operations["refreshSession"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/logout": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Sign out
         * @description End a session, with its access tokens and open streams. An invalid token gets the same response.
         */
        post: operations["logout"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/oidc/start": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Start a single sign-on
         * @description Return the identity provider's sign-in page. The sign-in must be finished within 10 minutes.
         */
        post: operations["startSingleSignOn"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/oidc/token": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Finish a single sign-on
         * @description Start a session. A first sign-in creates the user, who has only the roles that are bound to its groups.
         */
        post: operations["finishSingleSignOn"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/me": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Show the caller and its permissions
         * @description Return the principal that the token identifies, with its current permissions. It needs no role.
         */
        get: operations["getCaller"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/auth/password": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Change the caller's password
         * @description Change the password and end the caller's other sessions. API tokens stay valid.
         */
        post: operations["changePassword"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/users": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List users
         * @description Return all users. A single sign-on user is listed after the first sign-in.
         */
        get: operations["listUsers"];
        put?: never;
        /**
         * Create a local user
         * @description Create a user. It may do nothing until a role is bound to it or to one of its groups.
         */
        post: operations["createUser"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/users/{username}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a user
         * @description Return a user.
         */
        get: operations["getUser"];
        put?: never;
        post?: never;
        /**
         * Remove a user
         * @description Remove a user with its sessions, API tokens and role bindings. Its applications and tasks keep running.
         *
         *     A single sign-on user can sign in again as a new user, with the roles of its groups. Disable it to prevent that.
         */
        delete: operations["deleteUser"];
        options?: never;
        head?: never;
        /**
         * Disable or enable a user, or set its groups
         * @description Change a user. Disabling ends its sessions and streams, and suspends its API tokens.
         */
        patch: operations["updateUser"];
        trace?: never;
    };
    "/api/v1/users/{username}/password": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Reset a user's password
         * @description Set a local user's password, and end its sessions. Its API tokens stay valid.
         */
        put: operations["resetPassword"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/users/{username}/revoke": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Revoke a user's sessions and API tokens
         * @description End all of a user's sessions and streams, and delete its API tokens. It can sign in again.
         */
        post: operations["revokeUserCredentials"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tokens": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List API tokens
         * @description Return the caller's API tokens, without their values. An API token sees only itself.
         */
        get: operations["listApiTokens"];
        put?: never;
        /**
         * Create an API token
         * @description Create a token that has its owner's current permissions within its scope. An API token cannot create one.
         */
        post: operations["createApiToken"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tokens/{token_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Revoke an API token
         * @description Delete one of the caller's tokens, or with `user.manage` anyone's, and end its streams.
         */
        delete: operations["revokeApiToken"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/signing-keys/rotate": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Rotate the signing key
         * @description Sign access tokens with a new key. Earlier keys verify until their tokens have expired, unless revoked.
         */
        post: operations["rotateSigningKey"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/projects": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List projects
         * @description Return the projects that the caller has access to, whichever one the request selects.
         */
        get: operations["listProjects"];
        put?: never;
        /**
         * Create a project
         * @description Create a project without members.
         */
        post: operations["createProject"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/projects/{project}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a project
         * @description Return a project.
         */
        get: operations["getProject"];
        put?: never;
        post?: never;
        /**
         * Delete a project
         * @description Delete an empty project, with its role bindings and the history of its deleted applications.
         */
        delete: operations["deleteProject"];
        options?: never;
        head?: never;
        /**
         * Set a project's description
         * @description Replace a project's description.
         */
        patch: operations["patchProject"];
        trace?: never;
    };
    "/api/v1/roles": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List roles
         * @description Return the roles with their actions. They are fixed.
         */
        get: operations["listRoles"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/role-bindings": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List role bindings
         * @description Return the bindings in the projects that the caller administers.
         *
         *     Bindings in all projects are included for an administrator of all projects who selects no project.
         */
        get: operations["listRoleBindings"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/role-bindings/{subject_kind}/{subject}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Set a role in all projects
         * @description Give a user or a group a role in all projects and on the node, replacing the one that it had there.
         */
        put: operations["putNodeRoleBinding"];
        post?: never;
        /**
         * Remove a role in all projects
         * @description Remove a subject's binding in all projects. Its bindings in single projects stay.
         */
        delete: operations["deleteNodeRoleBinding"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/projects/{project}/role-bindings/{subject_kind}/{subject}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Set a role in a project
         * @description Give a user or a group a role in a project, replacing the one that it had there.
         */
        put: operations["putProjectRoleBinding"];
        post?: never;
        /**
         * Remove a role in a project
         * @description Remove a subject's binding in a project.
         */
        delete: operations["deleteProjectRoleBinding"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/groups": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List groups
         * @description Return the groups that this node has joined or is invited to, ordered by name.
         */
        get: operations["listGroups"];
        put?: never;
        /**
         * Create a group
         * @description Create a group with this node as its first member and leader. The node must be a member of a network.
         */
        post: operations["createGroup"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/groups/{group}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a group
         * @description Return a group by its ID or name, with its members, its leader and its queue.
         */
        get: operations["getGroup"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/groups/{group}/members": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the members of a group
         * @description Return the members in the order in which they succeed a failed leader.
         */
        get: operations["listGroupMembers"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/groups/{group}/invitations": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Invite a node to a group
         * @description Send an invitation to a running member of the network. It lasts seven days, and reserves no seat.
         */
        post: operations["inviteToGroup"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/groups/{group}/membership": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Join a group
         * @description Accept an invitation. The group's leader must be reachable, and refuses the node if the group is full.
         */
        put: operations["joinGroup"];
        post?: never;
        /**
         * Leave a group
         * @description Leave a group, or decline an invitation.
         *
         *     This node's work for the group is stopped. The other members move their work for it off this node's providers.
         */
        delete: operations["leaveGroup"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/pools": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List pools
         * @description Return all pools with their summed capacity, ordered by name.
         */
        get: operations["listPools"];
        put?: never;
        /**
         * Create a pool
         * @description Create a pool from nodes and providers that this node knows.
         */
        post: operations["createPool"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/pools/{pool}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a pool
         * @description Return a pool with its providers and their summed capacity.
         */
        get: operations["getPool"];
        /**
         * Change a pool
         * @description Replace a pool's description and members. What already runs is not moved.
         */
        put: operations["updatePool"];
        post?: never;
        /**
         * Delete a pool
         * @description Delete a pool, unless an application or an unfinished task, claim or allocation names it.
         */
        delete: operations["deletePool"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/allocations": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List allocations
         * @description Return allocations, newest first. Those that have ended are kept for `tasks.retention`.
         */
        get: operations["listAllocations"];
        put?: never;
        /**
         * Request an allocation
         * @description Queue a request for capacity. One that can never fit is refused.
         */
        post: operations["requestAllocation"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/allocations/{allocation_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get an allocation
         * @description Return an allocation with its node, status and expiry.
         */
        get: operations["getAllocation"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/allocations/{allocation_id}/renew": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Renew an allocation
         * @description Set the expiry of an active allocation. A peer grants at most its `sharing.max_allocation_s` at a time.
         */
        post: operations["renewAllocation"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/allocations/{allocation_id}/release": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Release an allocation
         * @description Give the capacity back, and wait up to 20 s for that. Running members continue, and waiting ones fail.
         */
        post: operations["releaseAllocation"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/quotas": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List quotas
         * @description Return the limits and the use of the caller's projects, including those without limits.
         */
        get: operations["listQuotas"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/projects/{project}/quota": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a project's quota
         * @description Return a project's limits and its use.
         */
        get: operations["getQuota"];
        /**
         * Set a project's quota
         * @description Replace all limits of a project. If its use is above one of them, work is stopped after the grace period.
         */
        put: operations["setQuota"];
        post?: never;
        /**
         * Remove a project's quota
         * @description Remove all limits of a project. It succeeds if there are none.
         */
        delete: operations["deleteQuota"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/scheduler": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the placement policy
         * @description Return the node's placement policy, and all that can be selected.
         */
        get: operations["getScheduler"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/scheduler/policy": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Set the placement policy
         * @description Use a policy for all further placements of this node, also after a restart. Nothing that runs is moved.
         */
        put: operations["setSchedulerPolicy"];
        post?: never;
        /**
         * Reset the placement policy
         * @description Return to the policy of the setting `scheduler.policy`.
         */
        delete: operations["resetSchedulerPolicy"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/balancing-strategy": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the balancing strategy
         * @description Return the node's placement policy.
         */
        get: operations["compatGetBalancingStrategy"];
        /**
         * Set the balancing strategy
         * @description Set the node's placement policy.
         */
        put: operations["compatSetBalancingStrategy"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/gpus": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List GPUs and other devices
         * @description Return the devices of this node and its peers, with their health, their free share and what holds them.
         *
         *     Holders in other projects are left out. Changes are announced as changes of their providers.
         */
        get: operations["listGpus"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/status": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the state of this node and its GPUs
         * @description Return this node's load and its GPUs, as last measured.
         */
        get: operations["compatAgentStatus"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/task-templates": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List task templates
         * @description Return the templates, ordered by name.
         */
        get: operations["listTaskTemplates"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/task-templates/{template}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a task template
         * @description Return a template with its parameters.
         */
        get: operations["getTaskTemplate"];
        /**
         * Store a task template
         * @description Create or replace a template. If the old or the new one is a process, this needs `task.run_process`.
         */
        put: operations["putTaskTemplate"];
        post?: never;
        /**
         * Delete a task template
         * @description Delete a template. Tasks that were made from it are not affected.
         */
        delete: operations["deleteTaskTemplate"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/task-templates/{template}/render": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Fill in a task template
         * @description Return the template's spec with its placeholders replaced, ready to be submitted. Nothing runs.
         */
        post: operations["renderTaskTemplate"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/leases": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List leases
         * @description Return the applications that other members run here, and those that were evicted or have left volumes.
         */
        get: operations["listLeases"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/leases/{lease_id}/eviction": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Evict an application
         * @description Remove the application's instances, keep its volumes, and refuse it from now on.
         *
         *     If `is_cleaned_up` is false after 25 seconds, the removal continues in the background.
         */
        put: operations["evictLease"];
        post?: never;
        /**
         * Readmit an evicted application
         * @description Let the application's controller deploy it here again.
         */
        delete: operations["readmitLease"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/leases/{lease_id}/volumes": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Delete the volumes of an ended lease
         * @description Delete the volumes with their data. The lease disappears unless it was evicted.
         */
        delete: operations["deleteLeaseVolumes"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/costs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a cost report
         * @description Return the reserved resource-hours of a period and their cost, for the caller's projects.
         */
        get: operations["getCostReport"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/costs/export": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Export a cost report as CSV
         * @description Return all rows of a report. Text that a spreadsheet could evaluate is escaped.
         */
        get: operations["exportCostReport"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/costs/records": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the usage records of peer leases
         * @description Return this node's records of its borrowers' work, and its copies of owners' records of its own work.
         */
        get: operations["listOwnerUsageRecords"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/costs/advice": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List idle and oversized applications
         * @description Compare the reservations of running applications with their usage in the last seven days.
         */
        get: operations["listCostAdvice"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List tasks
         * @description Return tasks, newest first.
         */
        get: operations["listTasks"];
        put?: never;
        /**
         * Submit tasks
         * @description Queue tasks, all or none, and return one for each element of each array. One that can never fit is refused.
         */
        post: operations["submitTasks"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/queue": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the queue
         * @description Return the tasks that wait. The `message` of each says why. `active` counts those of all projects.
         */
        get: operations["getTaskQueue"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/{task_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a task
         * @description Return a task with its attempts.
         */
        get: operations["getTask"];
        put?: never;
        post?: never;
        /**
         * Remove a task
         * @description Delete a finished task with its log, and its instance if that was retained.
         */
        delete: operations["removeTask"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/{task_id}/stop": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Stop a task
         * @description End a waiting task, or send a running one SIGTERM and, after its grace period, SIGKILL. It is not retried.
         */
        post: operations["stopTask"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/{task_id}/logs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a task's output
         * @description Return up to 10,000 lines of the retained output.
         *
         *     With `follow`, stream `log` events, and a `task` event at each change of state, until the task has finished.
         *     The ID of a `log` event is its offset. The `Last-Event-ID` header resumes after it, in place of `after` or `tail`.
         */
        get: operations["getTaskLogs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/jobs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List scheduled jobs
         * @description Return the jobs that the running revisions declare, for all applications or for one.
         */
        get: operations["listJobs"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/job-runs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the runs of jobs
         * @description Return the runs of scheduled jobs and one-off commands, newest first. The routes for tasks apply to each.
         */
        get: operations["listJobRuns"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/jobs/{job}/trigger": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Run a scheduled job now
         * @description Queue a run, even of a paused job. Unless the job allows overlaps, its earlier runs must have finished.
         */
        post: operations["triggerJob"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/jobs/{job}/pause": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Pause a scheduled job
         * @description Start no more runs until the job is resumed, also after a deployment. A run that has started continues.
         */
        post: operations["pauseJob"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/jobs/{job}/resume": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Resume a scheduled job
         * @description Continue with the next tick. The ticks during the pause do not run.
         */
        post: operations["resumeJob"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/components/{component}/run": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Run a command in a new container
         * @description Queue a task with the component's image, variables, secrets, volumes and network. Not idempotent.
         */
        post: operations["runCommand"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/components/{component}/port-forward": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Check that ports can be forwarded
         * @description Return the instance that connections reach.
         *
         *     A WebSocket on the same path relays one TCP connection; see `iarnet/runtime/exec_protocol.py`.
         */
        get: operations["getPortForwardTarget"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/placements": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List recent placement decisions
         * @description Return the newest decisions for tasks, claims, allocations and the components of applications.
         *
         *     The list changes only together with a task or an application, so their change notices cover it.
         */
        get: operations["listPlacements"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/placements/{task_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Explain a task, claim or allocation
         * @description Return the stored decision of each attempt and, for work that waits, what keeps it from starting now.
         */
        get: operations["explainTask"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/why": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Explain an application's placement
         * @description Return the latest decision for each component, with each provider's score or reason for rejection.
         */
        get: operations["explainApp"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/simulations": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Simulate a scenario
         * @description Run the scheduler on an edited copy of the present state. Nothing is changed or stored.
         *
         *     The scenario's tasks are in the selected project. The result leaves out the work of other people's projects.
         */
        post: operations["simulate"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/task-uploads/limits": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the limits on files
         * @description Return the limits, so that a client need not send what would be refused.
         */
        get: operations["getTaskFileLimits"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/task-uploads": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Upload an input
         * @description Store the body for use in the `inputs` of the project's tasks. There, the same content gets the same ID.
         */
        post: operations["uploadTaskInput"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/{task_id}/files": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List a task's output files
         * @description Return the files that the last attempt of a finished task left in its output directory.
         */
        get: operations["listTaskFiles"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/tasks/{task_id}/download": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Download a task's output files
         * @description Return all outputs as a tar archive, or one file. Either is an attachment, whatever its content.
         */
        get: operations["downloadTaskFiles"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/claims": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List claims
         * @description Return claims, newest first. Their change notices have the kind `task`.
         */
        get: operations["listClaims"];
        put?: never;
        /**
         * Create a claim
         * @description Queue a container that is kept running until it is released. One that can never fit is refused.
         */
        post: operations["createClaim"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/claims/{claim_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a claim
         * @description Return a claim. The output of its containers is at `/api/v1/tasks/{task_id}/logs`, under the same ID.
         */
        get: operations["getClaim"];
        put?: never;
        post?: never;
        /**
         * Remove a claim
         * @description Release a claim, wait for it, and delete it. If it has not ended 30 s after its grace period: 409.
         */
        delete: operations["removeClaim"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/claims/{claim_id}/release": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Release a claim
         * @description Stop and remove its container, and free its capacity. The claim and its output stay for `tasks.retention`.
         */
        post: operations["releaseClaim"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/adoptions": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List the applications of other controllers
         * @description Ask the running members which applications they hold, and whether their controllers are lost.
         */
        get: operations["listAdoptableApps"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/adoptions/{app}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Adopt an application
         * @description Make this admin node the controller of an application whose controller is lost. It can be repeated.
         *
         *     It joins the project that has its name, or else the selected one. Healing continues in the background. The
         *     response names the secrets that were not recovered.
         */
        post: operations["adoptApp"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/files": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List files
         * @description Return the files in the application's directory at a commit.
         */
        get: operations["listFiles"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/files/content": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Read a file
         * @description Return the first 512 KiB of a file. Symbolic links are not followed, and submodules are not entered.
         */
        get: operations["readFile"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/diff": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Compare two commits or revisions
         * @description Return the first 2,000 files that differ.
         */
        get: operations["compareCode"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/edits": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List edits
         * @description Return the commits that were saved on the node. To deploy one, pass it as `commit` with `fetch` false.
         */
        get: operations["getEdits"];
        put?: never;
        /**
         * Save files
         * @description Commit files to the branch that the node holds. Nothing is deployed, and nothing is pushed upstream.
         */
        post: operations["saveEdits"];
        /**
         * Discard edits
         * @description Delete the branch of edits. Revisions that were made from it keep running, and can be rolled back to.
         */
        delete: operations["discardEdits"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/apps/{app}/edits/patch": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Download edits as a patch
         * @description Return the edits as a mailbox that `git am` applies to their upstream commit.
         */
        get: operations["downloadPatch"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/temporal/link": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Create a link to Temporal's web UI
         * @description Return a link that is valid for eight hours, or until the caller's session or API token ends.
         */
        post: operations["createTemporalLink"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/temporal/profile": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Create the settings for Temporal's CLI
         * @description Return settings with a key that is valid for 90 days, or until the caller's session or API token ends.
         */
        post: operations["createTemporalProfile"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/audit": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List audit records
         * @description Return the newest matching records with a sequence number below `before`.
         *
         *     `action` also matches the actions below it, as `app` does `app.exec`. `since` is inclusive, and `until` is not.
         *     Records without a project need the permission in all projects.
         */
        get: operations["listAuditRecords"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/audit/export": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Export audit records
         * @description Stream the matching records as JSON Lines, oldest first. Only an export of all records can be verified.
         */
        get: operations["exportAuditRecords"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/audit/checkpoint": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get a checkpoint of the audit log
         * @description Return the sequence number and hash of the newest record. Keep them outside the node to detect truncation.
         */
        get: operations["getAuditCheckpoint"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/audit/verify": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Verify the audit log
         * @description Check every record's hash, link and signature. A damaged log gets status 200 with `intact: false`.
         */
        post: operations["verifyAuditLog"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * Get the membership
         * @description Return this node's ID, role, certificate, addresses, access lists and problems.
         */
        get: operations["getNetwork"];
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/init": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Create a network
         * @description Create a certificate authority, and make this node the network's first admin node.
         */
        post: operations["createNetwork"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/join": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Join a network
         * @description Redeem a token and wait for a connection. If only the connection fails, the node stays a member.
         */
        post: operations["joinNetwork"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/leave": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Leave the network
         * @description Tell the other members, and delete the certificate and the CA's key. The node keeps its ID.
         */
        post: operations["leaveNetwork"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/renew": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Renew this node's certificate
         * @description Get a new certificate from an admin node now. Nodes also do this by themselves.
         */
        post: operations["renewNodeCertificate"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/tokens": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * List join tokens
         * @description Return the tokens that this admin node issued, without their secrets.
         */
        get: operations["listJoinTokens"];
        put?: never;
        /**
         * Create a join token
         * @description Create a token that is redeemed at this admin node. Only its hash is stored.
         */
        post: operations["createJoinToken"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/tokens/{token_id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Delete a join token
         * @description Invalidate a token. Nodes that joined with it stay members.
         */
        delete: operations["deleteJoinToken"];
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/revocations": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Revoke a node
         * @description Exclude a node's key from the network permanently. Every member closes its connections to it.
         */
        post: operations["revokeNode"];
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/api/v1/network/access-lists/{list_name}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        /**
         * Change the allow, deny or trust list
         * @description Change whom this node connects with or trusts with secrets. The change persists and overrides the settings.
         */
        patch: operations["changeAccessList"];
        trace?: never;
    };
    "/api/v1/network/remote-access": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        /**
         * Turn remote access on or off
         * @description Offer this node's providers to other nodes, or withdraw them. The change persists and overrides the setting.
         */
        put: operations["setRemoteAccess"];
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
}
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        /**
         * AccessListBody
         * @description Names or IDs to add to a list and to remove from it.
         */
        AccessListBody: {
            /**
             * Add
             * @default []
             */
            add?: string[];
            /**
             * Remove
             * @default []
             */
            remove?: string[];
        };
        /**
         * AdoptBody
         * @description Options of an adoption. `origin`, a node's name or ID, selects among applications with the same name.
         * @example {}
         * @example {
         *       "origin": "rack"
         *     }
         */
        AdoptBody: {
            /**
             * Origin
             * @default
             */
            origin?: string;
        };
        /**
         * AdoptResult
         * @description Result of `AdoptApp`. `notes` describe what was not recovered besides `missing_secrets`.
         */
        AdoptResult: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Origin
             * @example rack
             */
            origin: string;
            /** Revision */
            revision: number;
            /**
             * Source
             * @example https://github.com/example/shop
             */
            source: string;
            /**
             * Missing Secrets
             * @default []
             */
            missing_secrets: string[];
            /**
             * Notes
             * @default []
             */
            notes: string[];
        };
        /**
         * AdoptableApp
         * @description An application of another controller. `is_adoptable` means that the controller is lost.
         */
        AdoptableApp: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Origin
             * @example rack
             */
            origin: string;
            /** Origin Id */
            origin_id: string;
            /**
             * Controller
             * @example rack
             */
            controller: string;
            /** Revision */
            revision: number;
            /** Is Adoptable */
            is_adoptable: boolean;
        };
        /**
         * AdoptableAppList
         * @description List of other controllers' applications.
         */
        AdoptableAppList: {
            /** Apps */
            apps: components["schemas"]["AdoptableApp"][];
        };
        /**
         * AdvertisedProvider
         * @description A provider as its owner describes it to other nodes. Capacity is a hint; the owner's ledger decides.
         */
        AdvertisedProvider: {
            /** Id */
            id: string;
            /**
             * Name
             * @default
             */
            name: string;
            /** Type */
            type: string;
            /**
             * Host
             * @default
             */
            host: string;
            /**
             * Port
             * @default 0
             */
            port: number;
            /**
             * Machine
             * @description Equal for the owner's providers that share one host.
             * @default
             */
            machine: string;
            /**
             * Status
             * @default active
             * @enum {string}
             */
            status: "active" | "unreachable" | "draining";
            /**
             * Is Cordoned
             * @default false
             */
            is_cordoned: boolean;
            /**
             * Architecture
             * @default
             */
            architecture: string;
            /**
             * Labels
             * @default {}
             */
            labels: {
                [key: string]: string;
            };
            /**
             * @default {
             *       "workloads": [
             *         "container"
             *       ],
             *       "disk_limit": "none",
             *       "task_files": false,
             *       "written_files": false,
             *       "task_idle_timeout_s": 0,
             *       "volumes": true,
             *       "publish_ports": true,
             *       "gpu": false,
             *       "logs": true,
             *       "usage": true,
             *       "image_store": true,
             *       "image_delivery": "transfer",
             *       "app_networks": true,
             *       "exec": true,
             *       "freezing": false,
             *       "port_inspection": true,
             *       "port_forwarding": false,
             *       "gateway": false,
             *       "native_services": false,
             *       "tunnels": false,
             *       "firewall": [],
             *       "self_healing": false,
             *       "builds": false,
             *       "lowest_port": 1,
             *       "fencing": "node"
             *     }
             */
            capabilities: components["schemas"]["ProviderCapabilities"];
            /**
             * @default {
             *       "weight": 1,
             *       "performance": 1,
             *       "core_price": 0,
             *       "memory_price": 0,
             *       "gpu_price": 0,
             *       "datasets": []
             *     }
             */
            attributes: components["schemas"]["ProviderAttributes"];
            /** @description The most that one member may reserve. */
            share: components["schemas"]["Resources"] | null;
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            total: components["schemas"]["Resources"];
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            available: components["schemas"]["Resources"];
            /**
             * Devices
             * @description With all grants in `used_millis`, and without utilization.
             * @default []
             */
            devices: components["schemas"]["Device"][];
            /**
             * Device Share
             * @description The most devices, except GPUs, for one member.
             * @default {}
             */
            device_share: {
                [key: string]: number;
            };
        };
        /**
         * AlertList
         * @description Alerts, newest first.
         */
        AlertList: {
            /** Alerts */
            alerts: components["schemas"]["AlertView"][];
        };
        /**
         * AlertRule
         * @description A rule of a project, or with a null `project`, of the node and all projects.
         *
         *     For the targets that it names, a project's rule takes the place of the node's rule of the same name, which takes
         *     that of the built-in one.
         */
        AlertRule: {
            /** Condition */
            condition: components["schemas"]["ThresholdCondition"] | components["schemas"]["AnomalyCondition"] | components["schemas"]["EventCondition"];
            /**
             * Severity
             * @default warning
             * @enum {string}
             */
            severity: "info" | "warning" | "critical";
            /** App */
            app: string | null;
            /** Component */
            component: string | null;
            /**
             * Description
             * @description Text for notifications, such as what to do.
             * @default
             */
            description: string;
            /**
             * Enabled
             * @default true
             */
            enabled: boolean;
            /**
             * Name
             * @example slow-checkout
             */
            name: string;
            /** Project */
            project: string | null;
            /**
             * Is Builtin
             * @default false
             */
            is_builtin: boolean;
        };
        /**
         * AlertRuleList
         * @description Alert rules, ordered by name and project.
         */
        AlertRuleList: {
            /** Rules */
            rules: components["schemas"]["AlertRule"][];
        };
        /**
         * AlertRuleSpec
         * @description A condition, and where it is checked. Without `app` and `component`, each one is checked separately.
         */
        AlertRuleSpec: {
            /** Condition */
            condition: components["schemas"]["ThresholdConditionInput"] | components["schemas"]["AnomalyConditionInput"] | components["schemas"]["EventConditionInput"];
            /**
             * Severity
             * @default warning
             * @enum {string}
             */
            severity?: "info" | "warning" | "critical";
            /** App */
            app?: string | null;
            /** Component */
            component?: string | null;
            /**
             * Description
             * @description Text for notifications, such as what to do.
             * @default
             */
            description?: string;
            /**
             * Enabled
             * @default true
             */
            enabled?: boolean;
        };
        /**
         * AlertTarget
         * @description The subject of an alert. A rule has at most one open alert per target.
         *
         *     Attributes:
         *         subject: A scheduled job, a domain, a receiver, a file system, a peer or a provider.
         *         node: The node that measures it, if only one can.
         */
        AlertTarget: {
            /** Project */
            project: string | null;
            /**
             * App
             * @default
             */
            app: string;
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Subject
             * @default
             */
            subject: string;
            /**
             * Node
             * @default
             */
            node: string;
        };
        /**
         * AlertView
         * @description An alert, and whether a silence holds back its notifications.
         */
        AlertView: {
            /**
             * Id
             * @example 3f9c1a7be204
             */
            id: string;
            /**
             * Rule
             * @example slow-checkout
             */
            rule: string;
            /**
             * Severity
             * @enum {string}
             */
            severity: "info" | "warning" | "critical";
            target: components["schemas"]["AlertTarget"];
            /**
             * State
             * @enum {string}
             */
            state: "pending" | "firing" | "resolved";
            /**
             * Summary
             * @example 1 of 2 replicas down
             */
            summary: string;
            /**
             * Description
             * @default
             */
            description: string;
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Resolved At */
            resolved_at: string | null;
            /**
             * Resolution
             * @default
             */
            resolution: string;
            /** Is Silenced */
            is_silenced: boolean;
        };
        /**
         * AllocatedResources
         * @description The capacity of an allocation. Sizes are in MiB. `devices` is empty until it has a provider.
         */
        AllocatedResources: {
            /** Cpu Cores */
            cpu_cores: number;
            /** Memory Mb */
            memory_mb: number;
            /** Storage Mb */
            storage_mb: number;
            /** Gpus */
            gpus: number;
            /** Devices */
            devices: components["schemas"]["DeviceGrant"][];
        };
        /**
         * AllocationList
         * @description A page of allocations. Pass `next` as `before` to get the next page.
         */
        AllocationList: {
            /** Allocations */
            allocations: components["schemas"]["ResourceAllocation"][];
            /** Next */
            next: string | null;
        };
        /**
         * AllocationTerms
         * @description The timeout, duration and expiry of a row of the kind `allocation`.
         *
         *     Attributes:
         *         task_type: The requester's description of the work. It does not affect placement.
         *         timeout_s: How long it may wait for capacity, each time that it has to.
         *         duration_s: How long it lasts from its first assignment.
         *         waiting_since: When it was requested, or last lost its capacity.
         *         granted_at: When its capacity was first confirmed. From then on, a move does not change `expires_at`.
         *         renew_until: The expiry of a renewal that the owner has yet to confirm.
         */
        AllocationTerms: {
            /** Request Id */
            request_id: string;
            /**
             * Task Type
             * @default
             */
            task_type: string;
            /** Timeout S */
            timeout_s: number;
            /** Duration S */
            duration_s: number;
            /**
             * Waiting Since
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            waiting_since: string;
            /** Granted At */
            granted_at: string | null;
            /** Expires At */
            expires_at: string | null;
            /** Renew Until */
            renew_until: string | null;
        };
        /**
         * AnalysisBody
         * @description Repository to analyze. `ref` is a branch, tag or commit; `credential` names a stored secret.
         */
        AnalysisBody: {
            /**
             * Env
             * @default {}
             * @example {
             *       "LOG_LEVEL": "debug"
             *     }
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secret Env
             * @default {}
             * @example {
             *       "DB_PASSWORD": "correct-horse"
             *     }
             */
            secret_env?: {
                [key: string]: string;
            };
            /**
             * Compose Files
             * @description Compose files to merge, in order, relative to the application's directory. Sets `COMPOSE_FILE`.
             * @default []
             */
            compose_files?: string[];
            /**
             * Url
             * @example https://github.com/user/shop.git
             */
            url: string;
            /**
             * Ref
             * @default
             * @example main
             */
            ref?: string;
            /**
             * Credential
             * @example credentials/github
             */
            credential?: string | null;
            /**
             * Subdir
             * @default
             */
            subdir?: string;
        };
        /**
         * AnalysisDocument
         * @description Output of `iarnet analyze --json`. Its schema is `docs/schemas/analysis.schema.json`.
         * @example {
         *       "components": [
         *         {
         *           "build": {
         *             "args": {},
         *             "context": "frontend",
         *             "dockerfile": "frontend/Dockerfile"
         *           },
         *           "env": [
         *             {
         *               "name": "API_URL",
         *               "required": false,
         *               "value": "http://backend:8000"
         *             }
         *           ],
         *           "framework": "react",
         *           "health": {
         *             "path": "/",
         *             "type": "http"
         *           },
         *           "id": "frontend",
         *           "language": "javascript",
         *           "name": "Frontend",
         *           "ports": [
         *             {
         *               "port": 3000,
         *               "protocol": "http",
         *               "publish": "auto"
         *             }
         *           ],
         *           "replicas": 1,
         *           "requirements": {
         *             "cpu": 1,
         *             "gpu": 0,
         *             "memory": 512,
         *             "storage": 0
         *           },
         *           "root": "frontend",
         *           "start_command": "npm start",
         *           "type": "web",
         *           "volumes": []
         *         }
         *       ],
         *       "dag": {
         *         "edges": [
         *           {
         *             "condition": "healthy",
         *             "env": "API_URL",
         *             "from": "frontend",
         *             "to": "backend",
         *             "type": "http"
         *           }
         *         ]
         *       },
         *       "evidence": [
         *         {
         *           "confidence": 1,
         *           "fact": "frontend.ports",
         *           "file": "frontend/Dockerfile",
         *           "line": 7,
         *           "value": "3000"
         *         }
         *       ],
         *       "tree": "4b825dc642cb6eb9a060e54bf8d69288fbee4904",
         *       "version": 1,
         *       "warnings": []
         *     }
         */
        AnalysisDocument: {
            /**
             * Tree
             * @description Git tree hash. The same tree always yields the same analysis.
             * @example 4b825dc
             */
            tree: string;
            /**
             * Version
             * @constant
             */
            version: 1;
            /** Components */
            components: components["schemas"]["DetectedComponent"][];
            dag: components["schemas"]["DetectedDag"];
            /** Evidence */
            evidence: components["schemas"]["Evidence"][];
            /** Warnings */
            warnings: components["schemas"]["AnalysisWarning"][];
        };
        /**
         * AnalysisWarning
         * @description A finding that the user should review, such as a conflict, an assumption or unsupported syntax.
         */
        AnalysisWarning: {
            /** Code */
            code: string;
            /** Message */
            message: string;
            /** File */
            file: string | null;
            /** Line */
            line: number | null;
            /**
             * Severity
             * @default warning
             * @enum {string}
             */
            severity: "info" | "warning";
        };
        /**
         * AnomalyCondition
         * @description A metric differs from its own history by more than `deviations` robust standard deviations.
         */
        AnomalyCondition: {
            /**
             * For S
             * @description How long the condition must hold before the alert fires.
             * @default 0
             */
            for_s: number;
            /**
             * Keep Firing S
             * @description How long it must be over before the alert resolves.
             * @default 60
             */
            keep_firing_s: number;
            /**
             * Type
             * @constant
             */
            type: "anomaly";
            /**
             * Metric
             * @enum {string}
             */
            metric: "cpu_millis" | "memory_bytes" | "received_bytes_per_s" | "sent_bytes_per_s" | "requests_per_s" | "error_share" | "mean_s" | "p95_s";
            /**
             * Direction
             * @default both
             * @enum {string}
             */
            direction: "above" | "below" | "both";
            /**
             * Deviations
             * @default 4
             */
            deviations: number;
        };
        /**
         * ApiTokenBody
         * @description An API token. `user` is its owner; naming anyone but the caller needs `user.manage`.
         */
        ApiTokenBody: {
            /**
             * Description
             * @example nightly deployment
             */
            description: string;
            /**
             * @example {
             *       "projects": [
             *         "default"
             *       ],
             *       "role": "deployer"
             *     }
             */
            scope: components["schemas"]["TokenScopeInput"];
            /**
             * Lifetime S
             * @default 2592000
             */
            lifetime_s?: number;
            /** User */
            user?: string | null;
        };
        /**
         * ApiTokenList
         * @description API tokens that have not expired.
         */
        ApiTokenList: {
            /** Tokens */
            tokens: components["schemas"]["Credential"][];
        };
        /**
         * AppAccepted
         * @description A created application and its import run. If the import fails, a new application is deleted again.
         * @example {
         *       "app": "shop",
         *       "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "workflow_id": "change.shop"
         *     }
         */
        AppAccepted: {
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Url
             * @default
             */
            url: string;
            /** Follow */
            follow: string;
            /**
             * App
             * @example shop
             */
            app: string;
        };
        /**
         * AppAvailability
         * @description An application's availability in a window, which begins no earlier than the application was created.
         */
        AppAvailability: {
            /**
             * Since
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            since: string;
            /**
             * Until
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            until: string;
            /**
             * By Time
             * @example 0.9995
             */
            by_time: number | null;
            /**
             * Worst Case By Time
             * @example 0.9988
             */
            worst_case_by_time: number | null;
            /**
             * By Requests
             * @example 0.9999
             */
            by_requests: number | null;
            /** Up S */
            up_s: number;
            /** Down S */
            down_s: number;
            /** Stopped S */
            stopped_s: number;
            /** Unobserved S */
            unobserved_s: number;
            /** Requests */
            requests: number;
            /** Failed Requests */
            failed_requests: number;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Window
             * @enum {string}
             */
            window: "1h" | "24h" | "7d" | "30d";
        };
        /**
         * AppEvent
         * @description An entry in an application's event log. `id` increases across all applications.
         *
         *     `actor` requested what the event reports, or is `system` if the node acted by itself. `app` is empty in the events
         *     of a node, such as a peer's failure.
         */
        AppEvent: {
            /**
             * Id
             * @default 0
             */
            id: number;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
            /** App */
            app: string;
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Instance
             * @default
             */
            instance: string;
            /** Kind */
            kind: string;
            /**
             * Actor
             * @default system
             */
            actor: string;
            /** Message */
            message: string;
            /**
             * Data
             * @default {}
             */
            data: {
                [key: string]: unknown;
            };
        };
        /**
         * AppExplanation
         * @description The latest placement of each component. `failure` is set if the last deployment found no placement.
         */
        AppExplanation: {
            /** App */
            app: string;
            /**
             * Placements
             * @default []
             */
            placements: components["schemas"]["PlacementRecord"][];
            failure: components["schemas"]["DeploymentFailure"] | null;
        };
        /**
         * AppList
         * @description A page of applications.
         *
         *     `total` is the number of matching applications on all pages. `counts` has the number of applications in each
         *     status, after the search but before the status filter.
         */
        AppList: {
            /** Apps */
            apps: components["schemas"]["AppView"][];
            /**
             * Total
             * @example 25
             */
            total: number;
            /**
             * Counts
             * @example {
             *       "failed": 2,
             *       "running": 18,
             *       "stopped": 5
             *     }
             */
            counts: {
                [key: string]: number;
            };
        };
        /**
         * AppOverrides
         * @description Changes that a user applies to an app without a commit. They take precedence over the analysis.
         *
         *     Keys are `component.field` (such as `web.replicas`), `component.env.NAME`, or `*.env.NAME` for an application
         *     variable. `secrets` maps the key of a variable to the name of a stored secret. `observed` holds corrections that
         *     were detected at startup rather than set by a user, such as `web.port`. `pending` lists the keys that were set or
         *     removed while the app was not running, which its next start applies. `inherited` lists the keys that an
         *     environment has from its parent, and which follow that application's values.
         */
        AppOverrides: {
            /**
             * Values
             * @default {}
             * @example {
             *       "web.replicas": "2"
             *     }
             */
            values: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets: {
                [key: string]: string;
            };
            /**
             * Observed
             * @default {}
             */
            observed: {
                [key: string]: string;
            };
            /**
             * Pending
             * @default []
             */
            pending: string[];
            /**
             * Inherited
             * @default []
             */
            inherited: string[];
        };
        /**
         * AppPatch
         * @description An application's new title and description. Null keeps the current text.
         */
        AppPatch: {
            /**
             * Title
             * @example Web Shop
             */
            title?: string | null;
            /**
             * Description
             * @example Storefront and order processing
             */
            description?: string | null;
        };
        /**
         * AppTraffic
         * @description Traffic to an application's published components in the last minute.
         *
         *     `error_share` is between 0 and 1. It and `mean_s` are null if there were no requests.
         */
        AppTraffic: {
            /** Requests Per S */
            requests_per_s: number;
            /** Mean S */
            mean_s: number | null;
            /** Error Share */
            error_share: number | null;
        };
        /**
         * AppUsage
         * @description The current usage of an application. The requests in `total` are those to its published components.
         */
        AppUsage: {
            /**
             * App
             * @example shop
             */
            app: string;
            total: components["schemas"]["Usage"];
            /** Components */
            components: components["schemas"]["ComponentUsage"][];
            /** Instances */
            instances: components["schemas"]["InstanceUsage"][];
        };
        /**
         * AppUsageList
         * @description The current usage of all applications.
         */
        AppUsageList: {
            /** Apps */
            apps: components["schemas"]["AppUsage"][];
        };
        /**
         * AppView
         * @description Status of an application.
         *
         *     `status` describes what is running; `deployment` has the outcome of the last change. `addresses` maps each
         *     component that publishes a port to its URL, such as `http://host:port`. `type` is that of the main component, and
         *     null until the repository has been analyzed. `last_deployed_at` is the end of the last successful deployment.
         *     `is_node_overloaded` means that the answering node waits for CPU time, so that changes are slow.
         */
        AppView: {
            /**
             * Name
             * @example shop
             */
            name: string;
            /**
             * Project
             * @example default
             */
            project: string;
            /**
             * Title
             * @default
             */
            title: string;
            /**
             * Description
             * @default
             */
            description: string;
            /** Type */
            type: ("web" | "api" | "worker" | "database") | null;
            git: components["schemas"]["GitSource"];
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "importing" | "deploying" | "running" | "degraded" | "stopping" | "stopped" | "failed" | "deleting";
            /** Commit */
            commit: string | null;
            /**
             * Revision
             * @default 0
             */
            revision: number;
            /**
             * Components
             * @default []
             */
            components: components["schemas"]["ComponentView"][];
            /**
             * Edges
             * @default []
             */
            edges: components["schemas"]["Edge"][];
            /**
             * Addresses
             * @default {}
             * @example {
             *       "web": "http://localhost:32768"
             *     }
             */
            addresses: {
                [key: string]: string;
            };
            deployment: components["schemas"]["Deployment"] | null;
            /** Last Deployed At */
            last_deployed_at: string | null;
            /**
             * Warnings
             * @default []
             */
            warnings: components["schemas"]["AnalysisWarning"][];
            traffic: components["schemas"]["AppTraffic"] | null;
            /**
             * Is Node Overloaded
             * @default false
             */
            is_node_overloaded: boolean;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /**
             * Updated At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            updated_at: string;
        };
        /**
         * Application
         * @description An application, described as if it had a single component.
         *
         *     `image`, `command`, `env`, `ports` and `healthCheck` are those of its main component, which also decides `type`.
         *     `env` omits variables that involve a secret. `instances` and `runningOn` (provider IDs) cover the running
         *     instances of all components. `branch` is empty for the default branch.
         */
        Application: {
            /**
             * Id
             * @example shop
             */
            id: string;
            /**
             * Name
             * @example Web Shop
             */
            name: string;
            /** Description */
            description: string;
            /**
             * Giturl
             * @example https://github.com/user/shop.git
             */
            gitUrl: string;
            /**
             * Branch
             * @example main
             */
            branch: string;
            /** Commithash */
            commitHash: string | null;
            /**
             * Type
             * @description Null until the repository has been analyzed.
             */
            type: ("web" | "api" | "worker" | "database") | null;
            /** Image */
            image: string | null;
            /** Command */
            command: string[] | null;
            /**
             * Env
             * @default {}
             */
            env: {
                [key: string]: string;
            };
            resources: components["schemas"]["ApplicationResources"];
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["ApplicationPort"][];
            healthCheck: components["schemas"]["ApplicationHealthCheck"] | null;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /** Instances */
            instances: number;
            /**
             * Runningon
             * @example [
             *       "local-docker"
             *     ]
             */
            runningOn: string[];
            /** Lastdeployed */
            lastDeployed: string | null;
            /**
             * Createdat
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            createdAt: string;
            /**
             * Updatedat
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            updatedAt: string;
        };
        /**
         * ApplicationHealthCheck
         * @description The HTTP health check of the main component.
         */
        ApplicationHealthCheck: {
            /**
             * Path
             * @example /health
             */
            path: string;
            /**
             * Port
             * @example 80
             */
            port: number;
            /**
             * Interval
             * @description seconds
             * @example 10
             */
            interval: number;
            /**
             * Timeout
             * @description seconds
             * @example 5
             */
            timeout: number;
        };
        /**
         * ApplicationPort
         * @description A port of the main component. `servicePort` is its published host port, if any.
         */
        ApplicationPort: {
            /**
             * Containerport
             * @example 80
             */
            containerPort: number;
            /**
             * Serviceport
             * @example 32768
             */
            servicePort: number | null;
            /**
             * Protocol
             * @enum {string}
             */
            protocol: "TCP" | "UDP";
        };
        /**
         * ApplicationResources
         * @description Requests of all replicas of all components.
         */
        ApplicationResources: {
            /**
             * Cpu
             * @description cores
             * @example 1.5
             */
            cpu: number;
            /**
             * Memory
             * @description GiB
             * @example 0.5
             */
            memory: number;
            /**
             * Gpu
             * @description devices
             * @example 0
             */
            gpu: number;
            /**
             * Storage
             * @description GiB
             * @example 0
             */
            storage: number;
        };
        /**
         * ApplicationStatus
         * @description The status and usage of an application. A value that is not measured is absent.
         *
         *     `warning` means that it runs, but that an instance is down or the last change failed. `state` is its status under
         *     `/api/v1`, which also shows a change in progress.
         */
        ApplicationStatus: {
            /**
             * Id
             * @example shop
             */
            id: string;
            /** Name */
            name: string;
            /**
             * Status
             * @enum {string}
             */
            status: "running" | "stopped" | "error" | "warning";
            /**
             * State
             * @enum {string}
             */
            state: "idle" | "importing" | "deploying" | "running" | "degraded" | "stopping" | "stopped" | "failed" | "deleting";
            /**
             * Uptime
             * @description of the oldest running instance; empty if none runs
             * @example 3d4h
             */
            uptime: string;
            /** Uptimeseconds */
            uptimeSeconds: number | null;
            /**
             * Instances
             * @description running instances
             */
            instances: number;
            /** Restarts */
            restarts: number;
            /**
             * Runningon
             * @description providers
             */
            runningOn: string[];
            /**
             * Cpu
             * @description percent of the instances' limits
             */
            cpu: number | null;
            /**
             * Memory
             * @description percent of the instances' limits
             */
            memory: number | null;
            /**
             * Network
             * @description bytes per second, received and sent
             */
            network: number | null;
            /**
             * Storage
             * @description percent of the storage of its volumes' providers
             */
            storage: number | null;
            /**
             * Storagebytes
             * @description the size of its volumes, up to 10 minutes ago
             */
            storageBytes: number | null;
            metrics: components["schemas"]["StatusMetrics"];
            /**
             * Health
             * @enum {string}
             */
            health: "healthy" | "unhealthy" | "unknown";
            /** Healthchecks */
            healthChecks: components["schemas"]["StatusHealthCheck"][];
            /** Logs */
            logs: components["schemas"]["StatusLogEntry"][];
            /**
             * Lastupdated
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            lastUpdated: string;
        };
        /**
         * AppliedBinding
         * @description A binding as a revision has it, and the components that it applies to.
         */
        AppliedBinding: {
            binding: components["schemas"]["ResourceBinding"];
            /**
             * Components
             * @default []
             */
            components: string[];
        };
        /**
         * AuditCheckpoint
         * @description The end of the chain at some time. Kept outside the database, it proves that no earlier record was lost.
         */
        AuditCheckpoint: {
            /**
             * Sequence
             * @example 42
             */
            sequence: number;
            /**
             * Hash
             * @example 5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef
             */
            hash: string;
        };
        /**
         * AuditRecord
         * @description An entry in the chain. `hash` covers all fields but itself and `signature`, which is the node's HMAC of it.
         */
        AuditRecord: {
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
            /**
             * Actor
             * @example ada
             */
            actor: string;
            /**
             * Source
             * @default
             * @example 192.0.2.7
             */
            source: string;
            /**
             * Project
             * @default
             * @example robotics
             */
            project: string;
            /**
             * Action
             * @example app.deploy
             */
            action: string;
            /**
             * Target Kind
             * @default
             * @example app
             */
            target_kind: string;
            /**
             * Target
             * @default
             * @example shop
             */
            target: string;
            /**
             * Outcome
             * @enum {string}
             */
            outcome: "succeeded" | "failed" | "denied" | "unknown";
            /**
             * Details
             * @default {}
             * @example {
             *       "operation": "POST /api/v1/apps/{app}/deploy",
             *       "status": "202"
             *     }
             */
            details: {
                [key: string]: string;
            };
            /**
             * Sequence
             * @example 42
             */
            sequence: number;
            /**
             * Previous Hash
             * @example 0000000000000000000000000000000000000000000000000000000000000000
             */
            previous_hash: string;
            /**
             * Hash
             * @example 5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef
             */
            hash: string;
            /**
             * Signature
             * @example 5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef
             */
            signature: string;
        };
        /**
         * AuditRecordList
         * @description A page of records, newest first. `next_before` selects the next page, and is null on the last one.
         */
        AuditRecordList: {
            /** Records */
            records: components["schemas"]["AuditRecord"][];
            /**
             * Next Before
             * @example 42
             */
            next_before: number | null;
        };
        /**
         * AuditVerification
         * @description The result of a verification. `checkpoint` is the last intact record; `problem` is empty if all are intact.
         */
        AuditVerification: {
            /** Intact */
            intact: boolean;
            checkpoint: components["schemas"]["AuditCheckpoint"];
            /**
             * Problem
             * @default
             * @example Record 43 is missing.
             */
            problem: string;
        };
        /**
         * AutoscalerList
         * @description Autoscalers, ordered by component.
         */
        AutoscalerList: {
            /** Autoscalers */
            autoscalers: components["schemas"]["AutoscalerView"][];
        };
        /**
         * AutoscalerStatus
         * @description The result of the latest evaluation, which `message` explains.
         *
         *     `metrics` holds the mean per replica of each metric that has a target and was measured.
         */
        AutoscalerStatus: {
            /**
             * Condition
             * @default pending
             * @enum {string}
             */
            condition: "pending" | "active" | "scaling" | "missing-metrics" | "backoff" | "paused";
            /**
             * Message
             * @default The policy has not been evaluated yet.
             */
            message: string;
            /** Replicas */
            replicas: number | null;
            /** Desired Replicas */
            desired_replicas: number | null;
            /**
             * Metrics
             * @default {}
             */
            metrics: {
                [key: string]: number;
            };
            /** Evaluated At */
            evaluated_at: string | null;
        };
        /**
         * AutoscalerView
         * @description A component's scaling policy, and the result of its latest evaluation.
         * @example {
         *       "app": "shop",
         *       "component": "web",
         *       "policy": {
         *         "cpu_percent": 70,
         *         "max_replicas": 10,
         *         "min_replicas": 2
         *       },
         *       "status": {
         *         "condition": "active",
         *         "desired_replicas": 3,
         *         "evaluated_at": "2026-12-24T18:00:00Z",
         *         "message": "The CPU usage is 64.0% per replica (target 70%).",
         *         "metrics": {
         *           "cpu_percent": 64
         *         },
         *         "replicas": 3
         *       }
         *     }
         */
        AutoscalerView: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            policy: components["schemas"]["ScalingPolicy"];
            status: components["schemas"]["AutoscalerStatus"];
        };
        /**
         * Availability
         * @description Availability from `since` to `until`. Ratios range from 0 to 1, and are null if nothing was counted.
         *
         *     Attributes:
         *         by_time: `up_s / (up_s + down_s)`.
         *         worst_case_by_time: The same if the application was down whenever it was not observed.
         *         by_requests: The share of the requests and TCP connections through gateways that did not fail.
         *         stopped_s: Time in which the application was not meant to run. It counts toward no ratio.
         *         unobserved_s: Time in which the node was down, or could not reach the providers of a component.
         */
        Availability: {
            /**
             * Since
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            since: string;
            /**
             * Until
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            until: string;
            /**
             * By Time
             * @example 0.9995
             */
            by_time: number | null;
            /**
             * Worst Case By Time
             * @example 0.9988
             */
            worst_case_by_time: number | null;
            /**
             * By Requests
             * @example 0.9999
             */
            by_requests: number | null;
            /** Up S */
            up_s: number;
            /** Down S */
            down_s: number;
            /** Stopped S */
            stopped_s: number;
            /** Unobserved S */
            unobserved_s: number;
            /** Requests */
            requests: number;
            /** Failed Requests */
            failed_requests: number;
        };
        /**
         * AvailabilityList
         * @description The availability of several applications.
         */
        AvailabilityList: {
            /** Apps */
            apps: components["schemas"]["AppAvailability"][];
        };
        /**
         * AvailabilityReport
         * @description An application's availability in a window and in its consecutive `periods`, oldest first.
         */
        AvailabilityReport: {
            /**
             * Since
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            since: string;
            /**
             * Until
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            until: string;
            /**
             * By Time
             * @example 0.9995
             */
            by_time: number | null;
            /**
             * Worst Case By Time
             * @example 0.9988
             */
            worst_case_by_time: number | null;
            /**
             * By Requests
             * @example 0.9999
             */
            by_requests: number | null;
            /** Up S */
            up_s: number;
            /** Down S */
            down_s: number;
            /** Stopped S */
            stopped_s: number;
            /** Unobserved S */
            unobserved_s: number;
            /** Requests */
            requests: number;
            /** Failed Requests */
            failed_requests: number;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Window
             * @enum {string}
             */
            window: "1h" | "24h" | "7d" | "30d";
            /** Periods */
            periods: components["schemas"]["Availability"][];
        };
        /**
         * Backup
         * @description A copy of the data of an application or a resource, which it outlives.
         *
         *     Attributes:
         *         resource: Set if `app` is a managed resource.
         *         cause: Retention deletes only the backups with the cause `schedule`.
         *         status: A `partial` backup lacks parts, or has an inconsistent one. What it has can be restored.
         *         fallbacks: The servers whose files were copied because they or their dumps had failed.
         *         planned_parts: The number of parts without which it cannot succeed.
         *         parent_id: With the cause `binding`, the backup of the bound application, with which it is deleted.
         *         manifest: The restic snapshot that describes it; empty until that is stored.
         *         is_imported: It was found in its target, so it is deleted only on request.
         *         node: The node that wrote it.
         *         repository_id: The ID of the restic repository; empty before anything was written.
         *         failure: Why it failed, is partial or corrupt, or could not be deleted yet.
         *         checked_at: When all of it last matched its checksums, and no check failed.
         *         verified_at: When the data of every component was last opened and checked by its own engine.
         *         run_id: The run of the workflow `change.APP`.
         */
        Backup: {
            /**
             * Id
             * @example 3f9c1a7be204
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /** Project */
            project: string;
            resource: components["schemas"]["ResourceOrigin"] | null;
            /**
             * Target
             * @example offsite
             */
            target: string;
            /**
             * Cause
             * @default manual
             * @enum {string}
             */
            cause: "manual" | "schedule" | "upgrade" | "restore" | "binding";
            /**
             * Status
             * @default running
             * @enum {string}
             */
            status: "running" | "succeeded" | "partial" | "failed" | "corrupt" | "deleting";
            /**
             * Parts
             * @default []
             */
            parts: components["schemas"]["BackupPart"][];
            /**
             * Planned Parts
             * @default 0
             */
            planned_parts: number;
            /**
             * Fallbacks
             * @default []
             */
            fallbacks: string[];
            /**
             * Notes
             * @default []
             */
            notes: string[];
            /**
             * Size Bytes
             * @description The size of all parts, before compression.
             * @default 0
             */
            size_bytes: number;
            /** Parent Id */
            parent_id: string | null;
            /**
             * Manifest
             * @default
             */
            manifest: string;
            /**
             * Is Imported
             * @default false
             */
            is_imported: boolean;
            /**
             * Node
             * @default
             */
            node: string;
            /**
             * Repository Id
             * @default
             */
            repository_id: string;
            failure: components["schemas"]["DeploymentFailure"] | null;
            /** Actor */
            actor: string;
            /** Run Id */
            run_id: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Finished At */
            finished_at: string | null;
            /** Checked At */
            checked_at: string | null;
            /** Verified At */
            verified_at: string | null;
        };
        /**
         * BackupList
         * @description Backups, newest first.
         */
        BackupList: {
            /** Backups */
            backups: components["schemas"]["Backup"][];
        };
        /**
         * BackupOptions
         * @description The subject and the target of a backup.
         */
        BackupOptions: {
            /**
             * App
             * @description An application or a resource.
             * @example shop
             */
            app: string;
            /**
             * Target
             * @description By default, that of its schedule, or else `local`.
             */
            target?: string | null;
            /**
             * Components
             * @description By default, all that have volumes.
             * @default []
             */
            components?: string[];
        };
        /**
         * BackupPart
         * @description A component's dump, or a tar archive of one volume.
         *
         *     Attributes:
         *         volume: The key of the volume; empty for a dump.
         *         is_consistent: False if the files may not be those of one point in time.
         *         frozen_s: How long the volume's writers were frozen for it.
         *         secret_versions: The versions of the component's secrets at that time.
         */
        BackupPart: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Volume
             * @default
             */
            volume: string;
            /**
             * Is Consistent
             * @default true
             */
            is_consistent: boolean;
            /**
             * Frozen S
             * @default 0
             */
            frozen_s: number;
            /**
             * Secret Versions
             * @default {}
             */
            secret_versions: {
                [key: string]: string;
            };
            stream: components["schemas"]["StoredStream"];
        };
        /**
         * BackupRunAccepted
         * @description A started run. `id` is that of the backup or restore, which is listed as soon as the run has begun.
         */
        BackupRunAccepted: {
            /**
             * Id
             * @example 3f9c1a7be204
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            run: components["schemas"]["RunAccepted"];
        };
        /**
         * BackupScheduleList
         * @description Schedules, ordered by application.
         */
        BackupScheduleList: {
            /** Schedules */
            schedules: components["schemas"]["BackupScheduleView"][];
        };
        /**
         * BackupScheduleView
         * @description A schedule, and when its next backup is due. That is null while it is disabled.
         */
        BackupScheduleView: {
            /**
             * Enabled
             * @default true
             */
            enabled: boolean;
            /**
             * Every Hours
             * @default 24
             */
            every_hours: number;
            /**
             * At
             * @description The time of day in UTC from which the intervals are counted.
             * @default 02:00
             */
            at: string;
            /**
             * Target
             * @default local
             * @example offsite
             */
            target: string;
            /**
             * Verify Every Days
             * @description The days between verifications, or 0 for none.
             * @default 0
             */
            verify_every_days: number;
            /**
             * @default {
             *       "last": 3,
             *       "daily": 7,
             *       "weekly": 4,
             *       "monthly": 0
             *     }
             */
            retention: components["schemas"]["Retention"];
            /**
             * App
             * @example shop
             */
            app: string;
            /** Project */
            project: string;
            /** Next Due At */
            next_due_at: string | null;
        };
        /**
         * BackupTarget
         * @description One restic repository.
         *
         *     Attributes:
         *         location: An absolute path, or the URL of a bucket with an optional prefix.
         *         access_key_secret: The stored name of the secret with the S3 access key ID.
         *         secret_key_secret: The stored name of the secret with the S3 secret access key.
         *         allows_private: Whether the URL may lead to a private address, because an administrator has added it.
         *         repository_id: Empty until the repository has been opened, and always for `LOCAL_TARGET`.
         */
        BackupTarget: {
            /**
             * Name
             * @example offsite
             */
            name: string;
            /** Project */
            project: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "directory" | "s3";
            /**
             * Location
             * @example https://s3.example.com/backups/shop
             */
            location: string;
            /**
             * Region
             * @default
             */
            region: string;
            /**
             * Access Key Secret
             * @default
             */
            access_key_secret: string;
            /**
             * Secret Key Secret
             * @default
             */
            secret_key_secret: string;
            /**
             * Allows Private
             * @default false
             */
            allows_private: boolean;
            /**
             * Repository Id
             * @default
             */
            repository_id: string;
        };
        /**
         * BackupTargetKey
         * @description The password of a target's restic repository.
         */
        BackupTargetKey: {
            /**
             * Key
             * @example an-example-key
             */
            key: string;
        };
        /**
         * BackupTargetList
         * @description Backup targets, ordered by project. Each project's `local` target comes first.
         */
        BackupTargetList: {
            /** Targets */
            targets: components["schemas"]["BackupTarget"][];
        };
        /**
         * BindingOptions
         * @description How a resource is bound to an application.
         */
        BindingOptions: {
            /**
             * Resource
             * @example main
             */
            resource: string;
            /**
             * Components
             * @description The components that get it. By default, all except databases, caches and queues, or with `replaces`, the clients of that component.
             * @default []
             */
            components?: string[];
            /**
             * Prefix
             * @description Put before the name of each environment variable.
             * @default
             */
            prefix?: string;
            /**
             * Replaces
             * @description A database of the application that the resource replaces. Its volumes are kept.
             */
            replaces?: string | null;
            /**
             * Copy Data
             * @description Whether to replace all data in the resource with that of `replaces`. Required if it has data.
             */
            copy_data?: boolean | null;
            /**
             * Path
             * @description Where a file resource is mounted.
             */
            path?: string | null;
            /**
             * Read Only
             * @description Mount a file resource read-only.
             * @default false
             */
            read_only?: boolean;
        };
        /**
         * BindingStatus
         * @description A binding, and whether it is in effect. It has no values of variables.
         *
         *     - `active`: the application runs with it, and its network path is open.
         *     - `pending`: the application or the resource is not running, or a change has yet to apply it.
         *     - `failed`: the network path cannot be opened.
         *     - `copying`: the data of the replaced component is being copied, and its clients are stopped.
         *     - `unbinding`: it is deleted once the application runs without it.
         */
        BindingStatus: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Resource
             * @example main
             */
            resource: string;
            /**
             * State
             * @enum {string}
             */
            state: "active" | "pending" | "failed" | "copying" | "unbinding";
            /**
             * Message
             * @description Why it is not active.
             * @default
             */
            message: string;
            /**
             * Components
             * @description Those that have it, or else those that were named.
             */
            components: string[];
            /**
             * Variables
             * @example [
             *       "DATABASE_URL"
             *     ]
             */
            variables: string[];
            /** Replaces */
            replaces: string | null;
            /**
             * Path
             * @description Where it is mounted.
             * @example null
             */
            path: string | null;
            /** Read Only */
            read_only: boolean;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Created By */
            created_by: string;
        };
        /**
         * BuildLogView
         * @description Output of a component's image build.
         */
        BuildLogView: {
            /** Component */
            component: string;
            /**
             * Lines
             * @example [
             *       "Step 1/5 : FROM node:20-slim"
             *     ]
             */
            lines: string[];
        };
        /**
         * BuildRequest
         * @description A request to build a component from `tree` and tag it with the content-derived name `image`.
         *
         *     It is built once for each of `architectures`, or for that of any engine if there are none. `project` and
         *     `cache_scope` are set when the build starts. Builds share cached steps only if they have the same scope.
         *     `pull` pulls the base images again, and `no_cache` runs every step. `secret_values` is filled inside the
         *     activity that builds, so it is empty in every plan and workflow history.
         */
        BuildRequest: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /** Tree */
            tree: string;
            /**
             * Subdir
             * @default
             */
            subdir?: string;
            build: components["schemas"]["BuildSpec"];
            /** Image */
            image: string;
            /**
             * Architectures
             * @default []
             */
            architectures?: string[];
            /**
             * Project
             * @default default
             * @example vision
             */
            project?: string;
            /**
             * Cache Scope
             * @default
             */
            cache_scope?: string;
            /**
             * Pull
             * @default false
             */
            pull?: boolean;
            /**
             * No Cache
             * @default false
             */
            no_cache?: boolean;
            /**
             * Secret Values
             * @default {}
             */
            secret_values?: {
                [key: string]: string;
            };
        };
        /**
         * BuildSpec
         * @description How to build a component's image from the repository directory `context`.
         *
         *     `dockerfile` is the path of a Dockerfile in the repository; `dockerfile_inline` is the text of a generated one,
         *     or with `is_custom`, of one that the repository provides, possibly with changes.
         *     `overlay` lists pairs of a repository path and an image path to copy on top of the built image. Directories are
         *     merged with existing content. Planning sets `nonce` to give the image a new name when a rebuild is requested.
         *
         *     `secrets` are mounted into the steps that use them, and are not stored in the image. Planning records the version
         *     of each stored one in `secret_versions`, by the name in the build, so that a new value gives a new image.
         */
        BuildSpec: {
            /**
             * Context
             * @default .
             */
            context: string;
            /** Dockerfile */
            dockerfile: string | null;
            /** Dockerfile Inline */
            dockerfile_inline: string | null;
            /**
             * Is Custom
             * @default false
             */
            is_custom: boolean;
            /** Target */
            target: string | null;
            /**
             * Args
             * @default {}
             */
            args: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default []
             */
            secrets: components["schemas"]["EnvVar"][];
            /**
             * Overlay
             * @default []
             */
            overlay: (string)[][];
            /**
             * Nonce
             * @default
             */
            nonce: string;
            /**
             * Secret Versions
             * @default {}
             */
            secret_versions: {
                [key: string]: string;
            };
        };
        /**
         * CaCertificateView
         * @description The internal CA's certificate as PEM, for browser and system trust stores. The key is never exported.
         */
        CaCertificateView: {
            /**
             * Certificate
             * @example -----BEGIN CERTIFICATE-----
             *     …
             */
            certificate: string;
        };
        /**
         * CallServiceBody
         * @description An HTTP request to a service. A `body` that is a string is sent as it is, and any other value as JSON.
         */
        CallServiceBody: {
            /**
             * Service
             * @example shop.web
             */
            service: string;
            /**
             * Method
             * @default GET
             * @enum {string}
             */
            method?: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS";
            /**
             * Path
             * @description The path and the query.
             * @default /
             * @example /v1/models?limit=10
             */
            path?: string;
            /**
             * Headers
             * @default {}
             */
            headers?: {
                [key: string]: string;
            };
            body?: components["schemas"]["JsonValueInput"];
            /**
             * Encoding
             * @description The encoding of a `body` that is a string.
             * @default text
             * @enum {string}
             */
            encoding?: "text" | "base64";
        };
        /**
         * Caller
         * @description The principal of a request. It may perform `actions` anywhere, and those in `projects` in that project.
         *
         *     `credential` is `node` for the token in the data directory, `password` or `oidc` for a session, and `api-token`.
         *     `expires_at` is the end of the session or API token.
         */
        Caller: {
            /**
             * Name
             * @example ada
             */
            name: string;
            /**
             * Credential
             * @enum {string}
             */
            credential: "node" | "password" | "oidc" | "api-token";
            /**
             * Groups
             * @example [
             *       "robotics"
             *     ]
             */
            groups: string[];
            /** Actions */
            actions: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
            /**
             * Projects
             * @example {
             *       "default": [
             *         "app.read"
             *       ]
             *     }
             */
            projects: {
                [key: string]: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
            };
            /** Expires At */
            expires_at: string | null;
        };
        /**
         * Capacity
         * @description The measured capacity of a provider: `total` = `used` + `available`.
         *
         *     Attributes:
         *         requested: Set if the platform schedules by requests, so that `used` is their sum and CPU cannot be
         *             overcommitted. It is the part of `used` that this node's instances request.
         *         machines: The machines of a cluster, if the provider can see them.
         *         unknown: The fields of `Resources` that the provider cannot measure. They are zero, and placement leaves them
         *             to the platform unless a limit is configured.
         *         devices: The devices that the ledger grants one by one. A cluster lists none: it only counts its GPUs.
         */
        Capacity: {
            total: components["schemas"]["Resources"];
            used: components["schemas"]["Resources"];
            available: components["schemas"]["Resources"];
            requested: components["schemas"]["Resources"] | null;
            /**
             * Machines
             * @default []
             */
            machines: components["schemas"]["MachineCapacity"][];
            /**
             * Unknown
             * @default []
             */
            unknown: ("cpu_millis" | "memory_bytes" | "storage_bytes" | "gpu_millis")[];
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["Device"][];
        };
        /**
         * CapacityView
         * @description Capacity summed over active providers. `reserved` is claimed by IARNet's instances and plans.
         */
        CapacityView: {
            total: components["schemas"]["Resources"];
            used: components["schemas"]["Resources"];
            available: components["schemas"]["Resources"];
            reserved: components["schemas"]["Resources"];
        };
        /**
         * CatalogService
         * @description A backing service. The override `NAME.add=IMAGE` adds it with its port, volume, health check and password.
         */
        CatalogService: {
            /**
             * Key
             * @example postgres
             */
            key: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "web" | "api" | "worker" | "database" | "cache" | "queue" | "job" | "static";
            /**
             * Image
             * @example postgres:15
             */
            image: string;
        };
        /**
         * ChangeBody
         * @description Deployment request. `settings`, `secrets` and the variables are merged into the application's overrides.
         */
        ChangeBody: {
            /**
             * Env
             * @default {}
             * @example {
             *       "LOG_LEVEL": "debug"
             *     }
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secret Env
             * @default {}
             * @example {
             *       "DB_PASSWORD": "correct-horse"
             *     }
             */
            secret_env?: {
                [key: string]: string;
            };
            /**
             * Compose Files
             * @description Compose files to merge, in order, relative to the application's directory. Sets `COMPOSE_FILE`.
             * @default []
             */
            compose_files?: string[];
            /**
             * Components
             * @default []
             */
            components?: string[];
            /**
             * Settings
             * @default {}
             * @example {
             *       "web.env.GREETING": "hello"
             *     }
             */
            settings?: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             * @example {
             *       "web.env.API_KEY": "shop/api-key"
             *     }
             */
            secrets?: {
                [key: string]: string;
            };
            /**
             * On Failure
             * @default auto
             * @enum {string}
             */
            on_failure?: "rollback" | "hold" | "auto";
            /**
             * Fetch
             * @description Fetch the latest commit first.
             * @default true
             */
            fetch?: boolean;
            /**
             * Commit
             * @description Imported or saved commit to deploy if `fetch` is false. Defaults to the running commit or, if there is none, to the latest import.
             */
            commit?: string | null;
            /**
             * Orphan Volumes
             * @description Confirm that data may be left behind. Otherwise such a run fails with `ConfirmationRequired`.
             * @default false
             */
            orphan_volumes?: boolean;
            /**
             * Keep Containers
             * @description Confirm the removal of instances whose written files are too large to save.
             * @default false
             */
            keep_containers?: boolean;
            /**
             * Force
             * @description Replace components that wait for an unreachable provider. Their volumes start empty, and a singleton may run twice.
             * @default false
             */
            force?: boolean;
            /**
             * Skip Rollout
             * @description Replace all components at once, whatever their rollout strategy.
             * @default false
             */
            skip_rollout?: boolean;
            /**
             * Pull
             * @description Resolve the tags of images again, and rebuild on the latest base images.
             * @default false
             */
            pull?: boolean;
            /**
             * No Cache
             * @description Rebuild the images without the build cache.
             * @default false
             */
            no_cache?: boolean;
            /**
             * Force Recreate
             * @description Replace instances even if they are unchanged.
             * @default false
             */
            force_recreate?: boolean;
        };
        /**
         * CircuitBreaker
         * @description The limits beyond which the gateway refuses calls.
         *
         *     Calls beyond `max_requests` at a time fail at once. After `failures` consecutive timeouts, failed connections or
         *     responses with 502, 503 or 504, an endpoint gets no calls for `open_s` seconds.
         */
        CircuitBreaker: {
            /**
             * Max Requests
             * @default 1024
             */
            max_requests: number;
            /**
             * Failures
             * @default 5
             */
            failures: number;
            /**
             * Open S
             * @default 10
             */
            open_s: number;
        };
        /**
         * CircuitBreakerLimits
         * @description Concurrency limits that the gateway enforces for each port of a component. Null means unlimited.
         *
         *     Excess requests are rejected immediately with 503, and excess connections are closed. `pending` limits requests
         *     that wait for one of the `connections`. `retries` limits requests that are being retried, including those waiting
         *     for a replacement instance.
         */
        CircuitBreakerLimits: {
            /** Connections */
            connections: number | null;
            /** Pending */
            pending: number | null;
            /** Requests */
            requests: number | null;
            /** Retries */
            retries: number | null;
        };
        /**
         * Claim
         * @description A claim. `attempts` are its last ten containers, oldest first. `finished_at` is set in a final phase.
         */
        Claim: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /**
             * Project
             * @default default
             * @example vision
             */
            project: string;
            /** Actor */
            actor: string;
            spec: components["schemas"]["ClaimSpec"];
            status: components["schemas"]["ClaimStatus"];
            /**
             * Attempts
             * @default []
             */
            attempts: components["schemas"]["TaskAttempt"][];
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Expires At */
            expires_at: string | null;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * ClaimEndpoint
         * @description Where `node` listens for the container's `port`. With `problem`, it cannot at the moment, and keeps trying.
         */
        ClaimEndpoint: {
            /** Port */
            port: number;
            /** Node */
            node: string;
            /**
             * Host Ip
             * @example 127.0.0.1
             */
            host_ip: string;
            /** Host Port */
            host_port: number;
            /**
             * Problem
             * @default
             */
            problem: string;
        };
        /**
         * ClaimList
         * @description List of claims.
         */
        ClaimList: {
            /** Claims */
            claims: components["schemas"]["Claim"][];
        };
        /**
         * ClaimOptions
         * @description How a claim is reached and when it ends.
         *
         *     Attributes:
         *         ttl_s: The claim expires this long after its creation. Null means never.
         *         idle_timeout_s: The claim is reclaimed once it was measured as idle for this long. Null means never.
         */
        ClaimOptions: {
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["ClaimPort"][];
            /** Ttl S */
            ttl_s: number | null;
            /** Idle Timeout S */
            idle_timeout_s: number | null;
        };
        /**
         * ClaimPort
         * @description A TCP port of the container that the claim's own node forwards, wherever the container runs.
         *
         *     Attributes:
         *         host_port: The port on the node. Null allocates one, which the claim then keeps.
         *         host_ip: `0.0.0.0` listens on `docker.publish_address`. Nothing authenticates those who connect.
         */
        ClaimPort: {
            /**
             * Port
             * @example 8888
             */
            port: number;
            /** Host Port */
            host_port: number | null;
            /**
             * Host Ip
             * @default 127.0.0.1
             * @enum {string}
             */
            host_ip: "127.0.0.1" | "0.0.0.0";
        };
        /**
         * ClaimSpec
         * @description The description of a claim.
         *
         *     Attributes:
         *         container: As for a task of type `container`, without the fields for timeouts, retries, arrays, dependencies,
         *             files and cleanup.
         */
        ClaimSpec: {
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["ClaimPort"][];
            /** Ttl S */
            ttl_s: number | null;
            /** Idle Timeout S */
            idle_timeout_s: number | null;
            /**
             * @example {
             *       "command": [
             *         "sleep",
             *         "86400"
             *       ],
             *       "image": "busybox:stable"
             *     }
             */
            container: components["schemas"]["TaskSpec"];
        };
        /**
         * ClaimState
         * @description The stored state of a claim.
         *
         *     Attributes:
         *         endpoints: One for each of `options.ports`, once a node has opened them.
         *         crashes: How many containers in a row have ended by themselves soon after their start.
         *         restart_at: The next container does not start earlier.
         *         idle_s: The measured time since the container was last active.
         *         measured_at: The time of the last measurement that `idle_s` includes.
         *         ending: Why the node has stopped the claim. Null if it has not, or if a user has.
         */
        ClaimState: {
            /**
             * @default {
             *       "ports": []
             *     }
             */
            options: components["schemas"]["ClaimOptions"];
            /**
             * Endpoints
             * @default []
             */
            endpoints: components["schemas"]["ClaimEndpoint"][];
            /**
             * Crashes
             * @default 0
             */
            crashes: number;
            /** Restart At */
            restart_at: string | null;
            /**
             * Idle S
             * @default 0
             */
            idle_s: number;
            /** Measured At */
            measured_at: string | null;
            /** Ending */
            ending: ("Expired" | "Reclaimed") | null;
        };
        /**
         * ClaimStatus
         * @description The observed state of a claim.
         *
         *     Attributes:
         *         reason: Why it waits, was restarted or has ended.
         *         error: Set exactly in the phase `Failed`.
         *         node_name: The node that holds its capacity; empty while there is none. Likewise `provider_id` and `devices`.
         *         container_id: The provider's ID of the running container; empty while there is none.
         *         restarts: How often its container was replaced, for any reason.
         *         idle_s: The measured time since it was last active. Null without an idle timeout.
         */
        ClaimStatus: {
            /** Phase */
            phase: ("Pending" | "Scheduled" | "Running" | "Terminating" | "Failed" | "Released") | ("Expired" | "Reclaimed");
            /**
             * Reason
             * @default
             */
            reason: string;
            error: components["schemas"]["TaskError"] | null;
            /**
             * Node Name
             * @default
             */
            node_name: string;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Container Id
             * @default
             */
            container_id: string;
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
            /**
             * Endpoints
             * @default []
             */
            endpoints: components["schemas"]["ClaimEndpoint"][];
            /**
             * Restarts
             * @default 0
             */
            restarts: number;
            /** Idle S */
            idle_s: number | null;
        };
        /**
         * ClaimSubmission
         * @description A new claim.
         */
        ClaimSubmission: {
            spec: components["schemas"]["ClaimSpecInput"];
        };
        /**
         * CommandBody
         * @description A one-off command. It replaces the image's entrypoint, and does not run in a shell. Zero means no timeout.
         */
        CommandBody: {
            /** Command */
            command: string[];
            /**
             * Timeout S
             * @default 3600
             */
            timeout_s?: number;
        };
        /**
         * CommitDiff
         * @description The first files that differ between two commits. `total` counts all of them.
         *
         *     `unified` is the diff as text, if it was requested. `unified_truncated` means that it is only the beginning.
         */
        CommitDiff: {
            /**
             * From Commit
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            from_commit: string;
            /**
             * To Commit
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            to_commit: string;
            /** Files */
            files: components["schemas"]["FileDifference"][];
            /** Total */
            total: number;
            /** Unified */
            unified: string | null;
            /** Unified Truncated */
            unified_truncated: boolean;
        };
        /**
         * CompatAgentStatus
         * @description The state of this node. It is `degraded` while one of its providers is unreachable or a GPU is unhealthy.
         */
        CompatAgentStatus: {
            /** Cpu Cores */
            cpu_cores: number;
            /** Total Memory Mb */
            total_memory_mb: number;
            /** Available Memory Mb */
            available_memory_mb: number;
            /** Gpus */
            gpus: components["schemas"]["CompatGpu"][];
            /** Supported Models */
            supported_models: string[];
            /** Current Load */
            current_load: number;
            /** Node Id */
            node_id: string;
            /** Name */
            name: string;
            /**
             * Status
             * @default Online
             * @constant
             */
            status: "Online";
            /**
             * Health
             * @enum {string}
             */
            health: "healthy" | "degraded";
            /** Active Allocations */
            active_allocations: number;
        };
        /**
         * CompatAnalysis
         * @description Result of an analysis.
         */
        CompatAnalysis: {
            /** Components */
            components: components["schemas"]["CompatAnalyzedComponent"][];
            dag: components["schemas"]["CompatDag"];
        };
        /**
         * CompatAnalyzedComponent
         * @description A component detected by the analysis.
         */
        CompatAnalyzedComponent: {
            /**
             * Id
             * @example frontend
             */
            id: string;
            /**
             * Name
             * @example Frontend
             */
            name: string;
            /**
             * Type
             * @example web
             */
            type: string;
            /**
             * Language
             * @example javascript
             */
            language: string | null;
            /**
             * Framework
             * @example react
             */
            framework: string | null;
            requirements: components["schemas"]["CompatRequirements"];
        };
        /**
         * CompatApp
         * @description Summary of an application.
         */
        CompatApp: {
            /**
             * Id
             * @example web-app
             */
            id: string;
            /**
             * Name
             * @example Web App
             */
            name: string;
            /**
             * Git Url
             * @example https://github.com/user/webapp.git
             */
            git_url: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /**
             * Components Count
             * @example 3
             */
            components_count: number;
            /**
             * Created At
             * Format: date-time
             */
            created_at: string;
        };
        /**
         * CompatAppBody
         * @description Application to create from a Git repository.
         */
        CompatAppBody: {
            /**
             * Name
             * @example My Web App
             */
            name: string;
            /**
             * Git Url
             * @example https://github.com/user/webapp.git
             */
            git_url: string;
            /**
             * Branch
             * @default
             * @example main
             */
            branch?: string;
        };
        /**
         * CompatAppCreated
         * @description A created application and its import run.
         */
        CompatAppCreated: {
            /**
             * Id
             * @example web-app
             */
            id: string;
            /**
             * Name
             * @example Web App
             */
            name: string;
            /**
             * Git Url
             * @example https://github.com/user/webapp.git
             */
            git_url: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /**
             * Components Count
             * @example 3
             */
            components_count: number;
            /**
             * Created At
             * Format: date-time
             */
            created_at: string;
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /** Url */
            url: string;
            /** Follow */
            follow: string;
        };
        /**
         * CompatAppDetails
         * @description Details of an application. `local_path` is the deployed directory within the repository.
         */
        CompatAppDetails: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /** Git Url */
            git_url: string;
            /** Local Path */
            local_path: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /** Components */
            components: {
                [key: string]: components["schemas"]["CompatComponentSummary"];
            };
            dag: components["schemas"]["CompatDagWithComponents"];
            metrics: components["schemas"]["CompatMetrics"];
        };
        /**
         * CompatAppList
         * @description List of applications.
         */
        CompatAppList: {
            /** Applications */
            applications: components["schemas"]["CompatApp"][];
        };
        /**
         * CompatBalancing
         * @description The node's placement policy.
         */
        CompatBalancing: {
            /**
             * Strategy
             * @example LeastLoaded
             * @enum {string}
             */
            strategy: "Default" | "FirstFit" | "BinPack" | "RoundRobin" | "LeastLoaded" | "Weighted" | "Geographic" | "Random" | "Performance" | "Cost" | "Energy";
        };
        /**
         * CompatCapacity
         * @description Total capacity of all active providers.
         */
        CompatCapacity: {
            /**
             * Cpu
             * @description cores
             * @example 8
             */
            cpu: number;
            /**
             * Memory
             * @description GiB
             * @example 16
             */
            memory: number;
            /**
             * Gpu
             * @description devices
             * @example 2
             */
            gpu: number;
            /**
             * Storage
             * @description GiB
             * @example 500
             */
            storage: number;
        };
        /**
         * CompatClaim
         * @description A claim.
         */
        CompatClaim: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /**
             * Createdat
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            createdAt: string;
            spec: components["schemas"]["CompatClaimSpec"];
            status: components["schemas"]["CompatClaimStatus"];
        };
        /**
         * CompatClaimSpec
         * @description An image and a number of GPUs, which may be a fraction of one.
         */
        CompatClaimSpec: {
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["ClaimPort"][];
            /** Ttl S */
            ttl_s: number | null;
            /** Idle Timeout S */
            idle_timeout_s: number | null;
            /**
             * Image
             * @example busybox:stable
             */
            image: string;
            /**
             * Gpucount
             * @default 0
             */
            gpuCount: number;
            /**
             * Command
             * @default []
             */
            command: string[];
            /**
             * Env
             * @default {}
             */
            env: {
                [key: string]: string;
            };
            /**
             * Cpu
             * @description cores
             * @default 1
             */
            cpu: number;
            /**
             * Memory
             * @description MiB
             * @default 256
             */
            memory: number;
        };
        /**
         * CompatClaimStatus
         * @description The state of a claim. `nodeName` is set from the phase `Scheduled`, and `container_id` while it runs.
         */
        CompatClaimStatus: {
            /** Phase */
            phase: ("Pending" | "Scheduled" | "Running" | "Terminating" | "Failed" | "Released") | ("Expired" | "Reclaimed");
            /** Nodename */
            nodeName: string;
            /** Container Id */
            container_id: string;
            /** Reason */
            reason: string;
            /** Endpoints */
            endpoints: components["schemas"]["ClaimEndpoint"][];
        };
        /**
         * CompatComponent
         * @description A component with its first container and its resources.
         */
        CompatComponent: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /** Type */
            type: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /** Provider Id */
            provider_id: string;
            /** Container Id */
            container_id: string;
            resources: components["schemas"]["CompatRequirements"];
        };
        /**
         * CompatComponentList
         * @description List of components.
         */
        CompatComponentList: {
            /** Components */
            components: components["schemas"]["CompatComponent"][];
        };
        /**
         * CompatComponentSummary
         * @description Type, status and provider of a component.
         */
        CompatComponentSummary: {
            /** Type */
            type: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "running" | "stopped" | "error" | "deploying";
            /** Provider Id */
            provider_id: string;
        };
        /**
         * CompatContainer
         * @description A container that runs. Deleting the claim `claim_id` removes it.
         */
        CompatContainer: {
            /** Container Id */
            container_id: string;
            /**
             * Claim Id
             * @example 3f9a1c07be52
             */
            claim_id: string;
        };
        /**
         * CompatContainerSpec
         * @description A container. `command` is an argument vector, and empty selects the image's default.
         */
        CompatContainerSpec: {
            /**
             * Image
             * @example busybox:stable
             */
            image: string;
            /**
             * Gpucount
             * @default 0
             */
            gpuCount?: number;
            /**
             * Command
             * @default []
             */
            command?: string[];
            /**
             * Env
             * @default {}
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Cpu
             * @description cores
             * @default 1
             */
            cpu?: number;
            /**
             * Memory
             * @description MiB
             * @default 256
             */
            memory?: number;
        };
        /**
         * CompatDag
         * @description Edges of the dependency graph.
         */
        CompatDag: {
            /** Edges */
            edges: components["schemas"]["CompatEdge"][];
        };
        /**
         * CompatDagWithComponents
         * @description Dependency graph with its components.
         */
        CompatDagWithComponents: {
            /** Edges */
            edges: components["schemas"]["CompatEdge"][];
            /** Components */
            components: components["schemas"]["CompatAnalyzedComponent"][];
        };
        /**
         * CompatDeployAccepted
         * @description A started deployment.
         * @example {
         *       "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "workflow_id": "change.shop"
         *     }
         */
        CompatDeployAccepted: {
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Url
             * @default
             */
            url: string;
            /** Follow */
            follow: string;
            /**
             * Id
             * @example shop
             */
            id: string;
            /**
             * Status
             * @default deploying
             * @constant
             */
            status: "deploying";
        };
        /**
         * CompatDeployBody
         * @description The application to run.
         */
        CompatDeployBody: {
            /**
             * Id
             * @example shop
             */
            id: string;
        };
        /**
         * CompatEdge
         * @description A dependency: `from` depends on `to`.
         */
        CompatEdge: {
            /**
             * From
             * @example frontend
             */
            from: string;
            /**
             * To
             * @example backend
             */
            to: string;
            /**
             * Type
             * @example http
             */
            type: string;
        };
        /**
         * CompatGpu
         * @description A GPU of a node. Of an unverified peer's, only `index` is known.
         *
         *     `allocated` is the granted fraction, from 0 to 1. `utilization` is also from 0 to 1, and only `/status` has it.
         */
        CompatGpu: {
            /** Index */
            index: number;
            /**
             * Id
             * @example gpu0
             */
            id: string | null;
            /**
             * Name
             * @example NVIDIA A100-SXM4-40GB
             */
            name: string | null;
            /** Memory Mb */
            memory_mb: number | null;
            /** Health */
            health: ("healthy" | "unhealthy") | null;
            /** Allocated */
            allocated: number | null;
            /** Utilization */
            utilization: number | null;
        };
        /**
         * CompatLogLine
         * @description A log line.
         */
        CompatLogLine: {
            /** Timestamp */
            timestamp: string | null;
            /**
             * Level
             * @description Parsed from the line; defaults to info.
             * @enum {string}
             */
            level: "info" | "warn" | "error";
            /**
             * Message
             * @example listening on 8080
             */
            message: string;
            /** Source */
            source: string;
        };
        /**
         * CompatLogList
         * @description List of log lines.
         */
        CompatLogList: {
            /** Logs */
            logs: components["schemas"]["CompatLogLine"][];
        };
        /**
         * CompatMetrics
         * @description Traffic to published components in the last minute. Unknown values are null.
         */
        CompatMetrics: {
            /**
             * Requestspersecond
             * @example 12.5
             */
            requestsPerSecond: number | null;
            /**
             * Responsetime
             * @description mean, ms
             * @example 8.2
             */
            responseTime: number | null;
            /**
             * Errorrate
             * @description %
             * @example 0.5
             */
            errorRate: number | null;
        };
        /**
         * CompatNode
         * @description A node. `address` and `port` are those of its peer service, or empty and 0 if it accepts no connections.
         */
        CompatNode: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /**
             * Address
             * @example 192.168.1.100
             */
            address: string;
            /** Port */
            port: number;
            /**
             * Mode
             * @enum {string}
             */
            mode: "Master" | "Slave";
            resources: components["schemas"]["CompatNodeResources"];
            /** Allow Remote Access */
            allow_remote_access: boolean;
            /**
             * Last Seen
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            last_seen: string;
            /**
             * Status
             * @enum {string}
             */
            status: "Online" | "Offline";
            /**
             * Health
             * @enum {string}
             */
            health: "healthy" | "suspect" | "unhealthy";
            /** Region */
            region: string;
            /** Datacenter */
            datacenter: string;
            /** Verified */
            verified: boolean;
        };
        /**
         * CompatNodeIdentity
         * @description This node. `address` and `port` are those on which its API accepted the request.
         *
         *     `id` is empty in a process that serves only the API.
         */
        CompatNodeIdentity: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /**
             * Address
             * @example 192.168.1.100
             */
            address: string;
            /** Port */
            port: number;
            /** Region */
            region: string;
            /** Datacenter */
            datacenter: string;
            /** Version */
            version: string;
        };
        /**
         * CompatNodeList
         * @description The nodes that allow remote access.
         */
        CompatNodeList: {
            /** Nodes */
            nodes: components["schemas"]["CompatNode"][];
        };
        /**
         * CompatNodeResources
         * @description Resources of a node. Memory is in MiB, and `current_load` is from 0 to 1.
         */
        CompatNodeResources: {
            /** Cpu Cores */
            cpu_cores: number;
            /** Total Memory Mb */
            total_memory_mb: number;
            /** Available Memory Mb */
            available_memory_mb: number;
            /** Gpus */
            gpus: components["schemas"]["CompatGpu"][];
            /** Supported Models */
            supported_models: string[];
            /** Current Load */
            current_load: number;
        };
        /**
         * CompatPeer
         * @description A peer. `address` is empty if it accepts no connections. Only an active or suspect peer has providers.
         */
        CompatPeer: {
            /**
             * Address
             * @example 192.168.1.100:50051
             */
            address: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "suspect" | "dead" | "left" | "revoked";
            /**
             * Last Seen
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            last_seen: string;
            /** Providers */
            providers: components["schemas"]["CompatPeerProvider"][];
            /** Id */
            id: string;
            /** Name */
            name: string;
            /** Verified */
            verified: boolean;
        };
        /**
         * CompatPeerList
         * @description The other nodes. `hint` says how unverified peers become members, if there are any.
         */
        CompatPeerList: {
            /** Nodes */
            nodes: components["schemas"]["CompatPeer"][];
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * CompatPeerProvider
         * @description A provider of a peer.
         */
        CompatPeerProvider: {
            /**
             * Id
             * @example local-docker
             */
            id: string;
            /**
             * Type
             * @example docker
             */
            type: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "unreachable" | "draining" | "unverified" | "suspect";
        };
        /**
         * CompatProvider
         * @description A provider with its status and capacity.
         */
        CompatProvider: {
            /**
             * Id
             * @example local-docker
             */
            id: string;
            /**
             * Name
             * @example Local Docker
             */
            name: string;
            /**
             * Type
             * @example docker
             */
            type: string;
            /**
             * Host
             * @example localhost
             */
            host: string;
            /**
             * Port
             * @example 2376
             */
            port: number;
            /**
             * Status
             * @example active
             */
            status: string;
            capacity: components["schemas"]["CompatProviderCapacity"];
        };
        /**
         * CompatProviderBody
         * @description Provider to register. Credentials in the type-specific `config` are encrypted and never returned.
         */
        CompatProviderBody: {
            /**
             * Name
             * @example K8s Cluster
             */
            name: string;
            /**
             * Type
             * @example k8s
             */
            type: string;
            /**
             * Host
             * @example k8s.example.com
             */
            host: string;
            /**
             * Port
             * @example 6443
             */
            port: number;
            /**
             * Config
             * @default {}
             * @example {
             *       "kubeconfig": "...",
             *       "namespace": "default"
             *     }
             */
            config?: {
                [key: string]: string;
            };
        };
        /**
         * CompatProviderCapacity
         * @description Total capacity of one provider.
         */
        CompatProviderCapacity: {
            /**
             * Cpu
             * @description cores
             * @example 4
             */
            cpu: number;
            /**
             * Memory
             * @description GiB
             * @example 8
             */
            memory: number;
            /**
             * Gpu
             * @description devices
             * @example 1
             */
            gpu: number;
        };
        /**
         * CompatProviderList
         * @description List of providers.
         */
        CompatProviderList: {
            /** Providers */
            providers: components["schemas"]["CompatProvider"][];
        };
        /**
         * CompatRequirements
         * @description Resource requirements of a component.
         */
        CompatRequirements: {
            /**
             * Cpu
             * @description cores
             * @example 1
             */
            cpu: number;
            /**
             * Memory
             * @description MiB
             * @example 512
             */
            memory: number;
            /**
             * Gpu
             * @description devices
             * @example 0
             */
            gpu: number;
        };
        /**
         * CompatTask
         * @description A task. `message` says why it is pending or did not complete. `provider` is that of its last attempt.
         */
        CompatTask: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /** Name */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "container" | "process" | "vm";
            /** Image */
            image: string;
            /** Command */
            command: string;
            /** Args */
            args: string[];
            /** Env */
            env: {
                [key: string]: string;
            };
            /**
             * Cpu
             * @description cores
             */
            cpu: number;
            /**
             * Memory
             * @description MiB
             */
            memory: number;
            /**
             * Disk
             * @description MiB; 0 means no limit
             */
            disk: number;
            /**
             * Gpu
             * @description devices
             */
            gpu: number;
            /**
             * Timeout
             * @description seconds; 0 means no limit
             */
            timeout: number;
            /**
             * Status
             * @enum {string}
             */
            status: "pending" | "running" | "completed" | "failed" | "stopped";
            /** Message */
            message: string;
            /** Exit Code */
            exit_code: number | null;
            /** Provider */
            provider: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Started At */
            started_at: string | null;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * CompatTaskBody
         * @description A task to run. `command` is the program, and no shell reads it. Null selects the node's default.
         */
        CompatTaskBody: {
            /** Name */
            name?: string | null;
            /**
             * Type
             * @default container
             * @enum {string}
             */
            type?: "container" | "process" | "vm";
            /**
             * Image
             * @default
             */
            image?: string;
            /**
             * Command
             * @default
             */
            command?: string;
            /**
             * Args
             * @default []
             */
            args?: string[];
            /**
             * Env
             * @default {}
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Cpu
             * @description cores
             * @default 1
             */
            cpu?: number;
            /**
             * Memory
             * @description MiB
             * @default 256
             */
            memory?: number;
            /**
             * Disk
             * @description MiB; 0 means no limit
             * @default 0
             */
            disk?: number;
            /**
             * Gpu
             * @description devices
             * @default 0
             */
            gpu?: number;
            /** Timeout */
            timeout?: number | null;
            /**
             * Retries
             * @default 0
             */
            retries?: number;
            /**
             * Priority
             * @default 0
             */
            priority?: number;
            /** Cleanup */
            cleanup?: boolean | null;
        };
        /**
         * CompatTaskLog
         * @description Lines of a task's output.
         */
        CompatTaskLog: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /** Logs */
            logs: string[];
        };
        /**
         * Component
         * @description A deployable part of an application. Exactly one of `image` and `build` is set.
         *
         *     `aliases` are additional host names by which other components reach it. `files` are copied into its container.
         *     A `singleton` never has two instances that run at the same time. Planning sets `image_pin` to what `image` names,
         *     as often as `pull_policy` asks. `rewrites` lists the changes to its source, which apply if `rewrite_source`.
         */
        Component: {
            /**
             * Name
             * @example web
             */
            name: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "web" | "api" | "worker" | "database" | "cache" | "queue" | "job" | "static";
            /** Language */
            language: string | null;
            /** Framework */
            framework: string | null;
            /**
             * Root
             * @default .
             */
            root: string;
            /** Image */
            image: string | null;
            image_pin: components["schemas"]["ImagePin"] | null;
            /**
             * Pull Policy
             * @default missing
             * @enum {string}
             */
            pull_policy: "missing" | "always";
            build: components["schemas"]["BuildSpec"] | null;
            /** Entrypoint */
            entrypoint: string[] | null;
            /** Command */
            command: string[] | null;
            /** Start Command */
            start_command: string | null;
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["Port"][];
            /**
             * Env
             * @default []
             */
            env: components["schemas"]["EnvVar"][];
            health: components["schemas"]["HealthCheck"] | null;
            limits: components["schemas"]["CircuitBreakerLimits"] | null;
            ejection: components["schemas"]["OutlierDetection"] | null;
            /** Session Affinity */
            session_affinity: ("cookie" | "client-ip") | null;
            /**
             * @default {
             *       "cpu_millis": 250,
             *       "memory_bytes": 268435456,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            resources: components["schemas"]["Resources"];
            /**
             * Volumes
             * @default []
             */
            volumes: components["schemas"]["Volume"][];
            /**
             * @default {
             *       "keys": {}
             *     }
             */
            image_volumes: components["schemas"]["ImageVolumes"];
            /**
             * Replicas
             * @default 1
             */
            replicas: number;
            /**
             * Singleton
             * @default false
             */
            singleton: boolean;
            placement: components["schemas"]["PlacementConstraints"] | null;
            rollout: components["schemas"]["RolloutStrategy"] | null;
            /** User */
            user: string | null;
            /**
             * Capabilities
             * @default []
             */
            capabilities: string[];
            /** Working Dir */
            working_dir: string | null;
            /**
             * Aliases
             * @default []
             */
            aliases: string[];
            /**
             * Files
             * @default []
             */
            files: components["schemas"]["ContainerFile"][];
            /**
             * @default {
             *       "network": "app",
             *       "extra_hosts": {},
             *       "dns": [],
             *       "dns_search": [],
             *       "dns_options": [],
             *       "init": true,
             *       "tty": false,
             *       "stdin": false,
             *       "stop_grace_period_s": 10,
             *       "restart": "always",
             *       "read_only": false,
             *       "tmpfs": {},
             *       "code_volumes": [],
             *       "shm_bytes": 0,
             *       "pids": 512,
             *       "bandwidth_bps": 0,
             *       "ulimits": {},
             *       "sysctls": {},
             *       "groups": [],
             *       "cap_drop": [],
             *       "oom_score": 0,
             *       "labels": {}
             *     }
             */
            container: components["schemas"]["ContainerOptions"];
            /**
             * Schedules
             * @default []
             */
            schedules: components["schemas"]["JobSchedule"][];
            /**
             * Rewrites
             * @default []
             */
            rewrites: components["schemas"]["SourceRewrite"][];
            /**
             * Rewrite Source
             * @default true
             */
            rewrite_source: boolean;
        };
        /**
         * ComponentEvidence
         * @description The reservation of each replica of a component, and the highest mean that any replica has used.
         *
         *     Means are over five minutes for the last day, and over an hour before that. Null means not measured.
         *
         *     Attributes:
         *         history_hours: The hours of the last seven days in which CPU and memory were measured.
         *         peak_network_bytes_per_s: Received and sent together.
         */
        ComponentEvidence: {
            /** Component */
            component: string;
            /** Replicas */
            replicas: number;
            /** History Hours */
            history_hours: number;
            reserved: components["schemas"]["Resources"];
            /** Peak Cpu Millis */
            peak_cpu_millis: number;
            /** Peak Memory Bytes */
            peak_memory_bytes: number;
            /** Peak Network Bytes Per S */
            peak_network_bytes_per_s: number | null;
            /** Peak Requests Per S */
            peak_requests_per_s: number | null;
        };
        /**
         * ComponentList
         * @description List of an application's components.
         */
        ComponentList: {
            /** Components */
            components: components["schemas"]["ComponentView"][];
        };
        /**
         * ComponentProgress
         * @description Progress of one component. `output` is the latest line of a running build; only the API sets it.
         */
        ComponentProgress: {
            /** Component */
            component: string;
            /**
             * Phase
             * @enum {string}
             */
            phase: "waiting" | "building" | "pulling" | "starting" | "healthy" | "completed" | "kept" | "failed" | "removing" | "removed" | "rolled-back";
            /**
             * Detail
             * @default
             */
            detail: string;
            /**
             * Output
             * @default
             */
            output: string;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Instance
             * @default
             */
            instance: string;
        };
        /**
         * ComponentUsage
         * @description The current usage of a component's instances together, and the requests that the gateway passes to them.
         */
        ComponentUsage: {
            /** Name */
            name: string;
            usage: components["schemas"]["Usage"];
        };
        /**
         * ComponentView
         * @description Status of a component.
         *
         *     `state` compares running instances with `replicas`; `phase` and `detail` describe a deployment in progress.
         *     For a `degraded` component, `detail` may instead name the unreachable provider that it waits for.
         *     `on_all_interfaces` lists the `addresses` that are not limited to one address of the host. `traffic` is null if
         *     the gateway has proxied no traffic to it.
         */
        ComponentView: {
            /** Name */
            name: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "web" | "api" | "worker" | "database" | "cache" | "queue" | "job" | "static";
            /** Language */
            language: string | null;
            /** Framework */
            framework: string | null;
            /**
             * State
             * @enum {string}
             */
            state: "idle" | "changing" | "running" | "degraded" | "completed" | "stopped" | "failed";
            /**
             * Phase
             * @default
             */
            phase: string;
            /**
             * Detail
             * @default
             */
            detail: string;
            /** Replicas */
            replicas: number;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Image
             * @default
             */
            image: string;
            resources: components["schemas"]["Resources"];
            /**
             * Addresses
             * @default []
             */
            addresses: string[];
            /**
             * On All Interfaces
             * @default []
             */
            on_all_interfaces: string[];
            /**
             * Instances
             * @default []
             */
            instances: components["schemas"]["Instance"][];
            traffic: components["schemas"]["RecentTraffic"] | null;
        };
        /**
         * ComputeResource
         * @description A provider in the documented `Resource` shape. CPU is in cores, and memory and storage are in GiB.
         *
         *     Attributes:
         *         url: Empty unless the provider was registered with one.
         *         token: A mask if the provider has credentials, and otherwise empty.
         *         status: `disconnected` if it stopped responding; `error` if it never responded, or cannot be used.
         *         gpu: Null if it has none.
         *         tags: Its labels, as `key=value`.
         *         problem: Why it is not `connected`; `hint` is the next step.
         *         unmeasured: The amounts that the provider cannot measure. They are zero.
         *         node: The node that is connected to it.
         *         node_id: The ID of the peer that owns it, or empty.
         *         is_registered: Whether a user added it, so that it can be edited and removed.
         *         credentials: The keys of the credentials that can be replaced.
         */
        ComputeResource: {
            /**
             * Id
             * @example rack-2
             */
            id: string;
            /** Name */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "docker" | "kubernetes" | "process" | "qemu" | "vm" | "peer" | "memory";
            /** Url */
            url: string;
            /** Token */
            token: string;
            /**
             * Status
             * @enum {string}
             */
            status: "connected" | "disconnected" | "error";
            cpu: components["schemas"]["ResourceAmount"];
            memory: components["schemas"]["ResourceAmount"];
            storage: components["schemas"]["ResourceAmount"];
            gpu: components["schemas"]["ResourceAmount"] | null;
            /** Description */
            description: string;
            /** Tags */
            tags: string[];
            /** Location */
            location: string;
            /**
             * Lastupdated
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            lastUpdated: string;
            /**
             * Createdat
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            createdAt: string;
            /** Problem */
            problem: string;
            /** Hint */
            hint: string;
            /** Unmeasured */
            unmeasured: ("cpu" | "memory" | "storage" | "gpu")[];
            /**
             * Origin
             * @enum {string}
             */
            origin: "internal" | "external" | "discovered";
            /** Node */
            node: string;
            /** Node Id */
            node_id: string;
            /** Version */
            version: string;
            /** Architecture */
            architecture: string;
            /** Is Registered */
            is_registered: boolean;
            /** Credentials */
            credentials: string[];
        };
        /**
         * ComputeResourceList
         * @description The hardware of the node's host, and in `resources` all providers, sorted by ID.
         */
        ComputeResourceList: {
            /** Hostname */
            hostname: string;
            /**
             * Os
             * @example Debian GNU/Linux 12 (bookworm)
             */
            os: string;
            /** Kernel */
            kernel: string;
            /**
             * Architecture
             * @example x86_64
             */
            architecture: string;
            /**
             * Booted At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            booted_at: string;
            cpu: components["schemas"]["HostCpu"] | null;
            memory: components["schemas"]["HostMemory"] | null;
            /** Disks */
            disks: components["schemas"]["HostDisk"][] | null;
            /** Network Interfaces */
            network_interfaces: components["schemas"]["HostInterface"][] | null;
            /** Resources */
            resources: components["schemas"]["ComputeResource"][];
        };
        /**
         * ConfirmedVolumes
         * @description The volumes whose location was confirmed.
         */
        ConfirmedVolumes: {
            /**
             * Volumes
             * @example [
             *       {
             *         "app": "shop",
             *         "epoch": 3,
             *         "is_unconfirmed": false,
             *         "key": "db/data",
             *         "provider_id": "rack-2"
             *       }
             *     ]
             */
            volumes: components["schemas"]["VolumeRecord"][];
        };
        /**
         * ConnectionCheck
         * @description One step of a connection test. `code`, `where` and `hint` are those of the error, if the step failed.
         */
        ConnectionCheck: {
            /**
             * Name
             * @enum {string}
             */
            name: "settings" | "connection" | "prerequisites" | "version" | "permissions" | "capacity";
            /**
             * Status
             * @enum {string}
             */
            status: "passed" | "warning" | "failed" | "skipped";
            /**
             * Message
             * @default
             * @example 2 ms
             */
            message: string;
            /**
             * Code
             * @default
             */
            code: string;
            /**
             * Where
             * @default
             */
            where: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * ConnectionTest
         * @description The steps of a connection test, in order. It is `ok` if none failed.
         */
        ConnectionTest: {
            /** Ok */
            ok: boolean;
            /** Checks */
            checks: components["schemas"]["ConnectionCheck"][];
        };
        /**
         * ContainerFile
         * @description A file that is copied into the container before it starts.
         *
         *     `value` and `secret` work as for an environment variable. If neither is set, the user must still provide the
         *     content. `mode` holds the permission bits, as for chmod.
         */
        ContainerFile: {
            /** Name */
            name: string;
            /** Path */
            path: string;
            /** Value */
            value: string | null;
            /** Secret */
            secret: string | null;
            /**
             * Mode
             * @default 292
             */
            mode: number;
            /**
             * Uid
             * @default 0
             */
            uid: number;
            /**
             * Gid
             * @default 0
             */
            gid: number;
        };
        /**
         * ContainerOptions
         * @description Container runtime options. Unset options keep the defaults of the image and the engine.
         *
         *     No option gives access to the host or to another application, so a repository may request any of them. Host
         *     devices, directories and namespaces are not supported.
         *
         *     `network="none"` disables networking. `extra_hosts` maps host names to addresses; `host-gateway` is the engine's
         *     host. `cap_drop` lists Linux capabilities to drop; `ALL` drops all except the requested ones. `tmpfs` maps
         *     in-memory directories to their mount options. An `oom_score` above 0 makes the kernel kill the container earlier
         *     when memory runs out. `runtime` names a runtime configured in the engine. `code_volumes` lists the `VOLUME`
         *     paths that the build fills with code; each image gets new volumes there, or the old code would keep running.
         *     `bandwidth_bps` limits the bits per second that each instance sends, and separately those that it receives.
         *
         *     Before an instance stops, its in-flight requests get `drain_timeout_s` to finish; None selects the default. It
         *     then gets the stop signal, and SIGKILL after `stop_grace_period_s`. With `restart="on-failure"`, an instance that
         *     exits with code 0 by itself is complete and is not started again.
         */
        ContainerOptions: {
            /**
             * Network
             * @default app
             * @enum {string}
             */
            network: "app" | "none";
            /** Hostname */
            hostname: string | null;
            /** Domain */
            domain: string | null;
            /**
             * Extra Hosts
             * @default {}
             */
            extra_hosts: {
                [key: string]: string | "host-gateway";
            };
            /**
             * Dns
             * @default []
             */
            dns: string[];
            /**
             * Dns Search
             * @default []
             */
            dns_search: string[];
            /**
             * Dns Options
             * @default []
             */
            dns_options: string[];
            /**
             * Init
             * @default true
             */
            init: boolean;
            /**
             * Tty
             * @default false
             */
            tty: boolean;
            /**
             * Stdin
             * @default false
             */
            stdin: boolean;
            /** Stop Signal */
            stop_signal: string | null;
            /**
             * Stop Grace Period S
             * @default 10
             */
            stop_grace_period_s: number;
            /** Drain Timeout S */
            drain_timeout_s: number | null;
            /**
             * Restart
             * @default always
             * @enum {string}
             */
            restart: "always" | "on-failure";
            /**
             * Read Only
             * @default false
             */
            read_only: boolean;
            /**
             * Tmpfs
             * @default {}
             */
            tmpfs: {
                [key: string]: string;
            };
            /**
             * Code Volumes
             * @default []
             */
            code_volumes: string[];
            /**
             * Shm Bytes
             * @default 0
             */
            shm_bytes: number;
            /**
             * Pids
             * @default 512
             */
            pids: number;
            /**
             * Bandwidth Bps
             * @default 0
             */
            bandwidth_bps: number;
            /**
             * Ulimits
             * @default {}
             */
            ulimits: {
                [key: string]: components["schemas"]["Ulimit"];
            };
            /**
             * Sysctls
             * @default {}
             */
            sysctls: {
                [key: string]: string;
            };
            /**
             * Groups
             * @default []
             */
            groups: string[];
            /**
             * Cap Drop
             * @default []
             */
            cap_drop: string[];
            /**
             * Oom Score
             * @default 0
             */
            oom_score: number;
            /** Runtime */
            runtime: string | null;
            /**
             * Labels
             * @default {}
             */
            labels: {
                [key: string]: string;
            };
        };
        /**
         * CostAdvice
         * @description A change that would save resources.
         *
         *     Attributes:
         *         component: Null for `idle`, which concerns the whole application.
         *         suggested: For `oversized`, the new reservation of each replica.
         *         monthly_saving: For 730 hours at the current prices.
         *         command: The argument vector that applies the change.
         */
        CostAdvice: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "idle" | "oversized";
            /** Project */
            project: string;
            /** App */
            app: string;
            /** Component */
            component: string | null;
            /** Summary */
            summary: string;
            /** Evidence */
            evidence: components["schemas"]["ComponentEvidence"][];
            suggested: components["schemas"]["Resources"] | null;
            monthly_saving: components["schemas"]["CostAmounts"];
            /** Command */
            command: string[];
        };
        /**
         * CostAdviceList
         * @description Advice, the largest saving first.
         *
         *     `apps_without_history` have a component with fewer than `min_history_hours` of measurements, or no recent one.
         */
        CostAdviceList: {
            /** Advice */
            advice: components["schemas"]["CostAdvice"][];
            /** Apps Without History */
            apps_without_history: string[];
            /** Min History Hours */
            min_history_hours: number;
        };
        /**
         * CostAmounts
         * @description Reserved resource-hours and their cost, as decimal strings with six places. Storage has no price.
         */
        CostAmounts: {
            /**
             * Core Hours
             * @example 12.500000
             */
            core_hours: string;
            /**
             * Memory Gib Hours
             * @example 12.500000
             */
            memory_gib_hours: string;
            /**
             * Storage Gib Hours
             * @example 12.500000
             */
            storage_gib_hours: string;
            /**
             * Gpu Hours
             * @example 12.500000
             */
            gpu_hours: string;
            /**
             * Cost
             * @example 12.500000
             */
            cost: string;
        };
        /**
         * CostReport
         * @description The usage from `start` up to `end`, most expensive first.
         *
         *     Attributes:
         *         row_count: The number of rows before `limit` was applied.
         *         total: The sum of `usage` over all rows that are not `lent`.
         *         unpriced_providers: Those on which some of the usage had no price. `hint` then says how to set prices.
         */
        CostReport: {
            /**
             * Start
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            start: string;
            /**
             * End
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            end: string;
            /**
             * By
             * @enum {string}
             */
            by: "application" | "task" | "project" | "provider" | "peer" | "lease";
            /** Rows */
            rows: components["schemas"]["CostRow"][];
            /** Row Count */
            row_count: number;
            total: components["schemas"]["CostAmounts"];
            /** Unpriced Providers */
            unpriced_providers: string[];
            /** Hint */
            hint: string;
        };
        /**
         * CostRow
         * @description The usage of one subject.
         *
         *     Attributes:
         *         usage: What this node has metered.
         *         owner_usage: For a `borrowed` row, what the owner has metered. Null until its records have been fetched.
         *         owner_fetched_at: When the newest of those records was fetched.
         */
        CostRow: {
            /** Project */
            project: string | null;
            /** Kind */
            kind: ("application" | "task" | "claim" | "allocation") | null;
            /** Workload */
            workload: string | null;
            /** Title */
            title: string | null;
            /** Provider Id */
            provider_id: string | null;
            /** Direction */
            direction: ("own" | "borrowed" | "lent") | null;
            /** Peer Id */
            peer_id: string | null;
            /** Peer Name */
            peer_name: string | null;
            usage: components["schemas"]["CostAmounts"];
            owner_usage: components["schemas"]["CostAmounts"] | null;
            /** Owner Fetched At */
            owner_fetched_at: string | null;
        };
        /**
         * CountedGpus
         * @description The GPUs of a cluster, in thousandths. Its device plugin picks them, so they are not listed one by one.
         */
        CountedGpus: {
            /**
             * Provider Id
             * @example local-kubernetes
             */
            provider_id: string;
            /**
             * Provider Status
             * @enum {string}
             */
            provider_status: "active" | "unreachable" | "draining";
            /** Total Millis */
            total_millis: number;
            /** Free Millis */
            free_millis: number;
        };
        /**
         * CpuUsage
         * @description CPU usage since the previous measurement. At 100 `percent`, all cores are busy.
         *
         *     `load_average` is over 1, 5 and 15 minutes.
         */
        CpuUsage: {
            /** Percent */
            percent: number;
            /** Cores */
            cores: number;
            /** Load Average */
            load_average: number[];
        };
        /**
         * CreateAppBody
         * @description Application to create. `name` defaults to the repository name; `credential` names a stored secret.
         */
        CreateAppBody: {
            /**
             * Url
             * @example https://github.com/user/shop.git
             */
            url: string;
            /**
             * Name
             * @example shop
             */
            name?: string | null;
            /**
             * Title
             * @default
             */
            title?: string;
            /**
             * Description
             * @default
             */
            description?: string;
            /**
             * Ref
             * @default
             * @example main
             */
            ref?: string;
            /**
             * Credential
             * @example credentials/github
             */
            credential?: string | null;
            /**
             * Subdir
             * @default
             */
            subdir?: string;
        };
        /**
         * CreateDomainBody
         * @description Domain to add. `*.example.org` matches every subdomain that is not a domain of its own.
         */
        CreateDomainBody: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port?: number;
            /**
             * Certificate
             * @default internal
             * @enum {string}
             */
            certificate?: "internal" | "uploaded" | "acme" | "none";
            /** Chain */
            chain?: string | null;
            /** Key */
            key?: string | null;
            /**
             * Allow Http
             * @default false
             */
            allow_http?: boolean;
            /** Redirect To */
            redirect_to?: string | null;
            /**
             * Host
             * @example shop.localhost
             */
            host: string;
        };
        /**
         * CreateEndpointBody
         * @description External server that listens on the same ports as `component`.
         */
        CreateEndpointBody: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example api
             */
            component: string;
            /**
             * Address
             * @example 192.0.2.7
             */
            address: string | unknown | unknown;
            /**
             * Weight
             * @default 100
             * @example 100
             */
            weight?: number;
        };
        /**
         * CreateEnvironmentBody
         * @description Environment to create. `ref` defaults to that of the base application.
         */
        CreateEnvironmentBody: {
            /**
             * Name
             * @example staging
             */
            name: string;
            /**
             * Ref
             * @example develop
             */
            ref?: string | null;
            /**
             * Inherit Secrets
             * @description Secret variables and files to inherit, by name or pattern.
             * @default []
             * @example [
             *       "SENTRY_DSN"
             *     ]
             */
            inherit_secrets?: string[];
        };
        /**
         * CreateGroupBody
         * @description A new group. Neither field can be changed later.
         */
        CreateGroupBody: {
            /**
             * Name
             * @example lab
             */
            name: string;
            /**
             * Max Members
             * @default 10
             * @example 4
             */
            max_members?: number;
        };
        /**
         * CreatePoolBody
         * @description A new pool.
         */
        CreatePoolBody: {
            /**
             * Description
             * @default
             */
            description?: string;
            /**
             * Nodes
             * @default []
             */
            nodes?: string[];
            /**
             * Providers
             * @default []
             */
            providers?: string[];
            /**
             * Name
             * @example web
             */
            name: string;
        };
        /**
         * CreatePreviewBody
         * @description The branch to preview. `ttl_s` defaults to that of the policy.
         */
        CreatePreviewBody: {
            /**
             * Branch
             * @example feature/search
             */
            branch: string;
            /** Ttl S */
            ttl_s?: number | null;
        };
        /**
         * CreateProjectBody
         * @description A new project.
         */
        CreateProjectBody: {
            /**
             * Name
             * @example vision
             */
            name: string;
            /**
             * Description
             * @default
             * @example Computer vision
             */
            description?: string;
        };
        /**
         * CreateResourceBody
         * @description A new resource.
         *
         *     Attributes:
         *         id: Its name, which no other resource or application of the node may have.
         *         type: One of `GET /api/v1/resource-types`. The type `external` needs `url`.
         *         config: Settings of the type. The others get their defaults.
         *         url: The URL or absolute path of an existing database or store. Its password is stored as a secret.
         *         reuse_data: Start with the volumes that a deleted resource of this name has left.
         * @example {
         *       "config": {
         *         "memory": "1Gi"
         *       },
         *       "id": "main",
         *       "type": "postgres"
         *     }
         */
        CreateResourceBody: {
            /**
             * Id
             * @example shop
             */
            id: string;
            /**
             * Type
             * @example web
             */
            type: string;
            /**
             * Config
             * @default {}
             */
            config?: {
                [key: string]: boolean | number | string;
            };
            /** Url */
            url?: string | null;
            /** @default {} */
            placement?: components["schemas"]["ResourcePlacement"];
            /**
             * Reuse Data
             * @default false
             */
            reuse_data?: boolean;
        };
        /**
         * CreateRouteBody
         * @description Route to add. `id` defaults to a name derived from the application, component and path.
         */
        CreateRouteBody: {
            /**
             * Component
             * @example api
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port?: number;
            /**
             * Hosts
             * @default []
             */
            hosts?: string[];
            /**
             * Path
             * @default /
             * @example /orders
             */
            path?: string;
            /**
             * Headers
             * @default {}
             * @example {
             *       "x-beta": "yes"
             *     }
             */
            headers?: {
                [key: string]: string;
            };
            /**
             * Cookies
             * @default {}
             */
            cookies?: {
                [key: string]: string;
            };
            /**
             * To
             * @example [
             *       {
             *         "component": "api",
             *         "weight": 90
             *       },
             *       {
             *         "component": "api-next",
             *         "weight": 10
             *       }
             *     ]
             */
            to: components["schemas"]["RouteBackendInput"][];
            /** Mirror */
            mirror?: string | null;
            /**
             * Timeout S
             * @description Request timeout in seconds; null disables it.
             */
            timeout_s?: number | null;
            /**
             * Retries
             * @description Maximum retries of a request that reached no backend; null retries for up to 30 s.
             */
            retries?: number | null;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Id
             * @example orders-canary
             */
            id?: string | null;
        };
        /**
         * CreatedApiToken
         * @description An API token with its value, which is not stored and cannot be shown again.
         */
        CreatedApiToken: {
            /**
             * Id
             * @example 0123456789abcdef
             */
            id: string;
            /**
             * User
             * @example ada
             */
            user: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "password" | "oidc" | "api-token";
            /**
             * Description
             * @default
             * @example nightly deployment
             */
            description: string;
            scope: components["schemas"]["TokenScope"] | null;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
            /**
             * Token
             * @example iarnet_api_0123456789abcdef_c2VjcmV0
             */
            token: string;
        };
        /**
         * CreatedJoinToken
         * @description A new join token. `token` is shown only once; it is redeemed at `join_address`.
         */
        CreatedJoinToken: {
            /** Id */
            id: string;
            /** Admin */
            admin: boolean;
            /** Uses */
            uses: number;
            /** Used By */
            used_by: string[];
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "used" | "expired";
            /** Token */
            token: string;
            /** Join Address */
            join_address: string;
        };
        /**
         * Credential
         * @description A session or an API token, without its secret. Only an API token has a `scope`.
         */
        Credential: {
            /**
             * Id
             * @example 0123456789abcdef
             */
            id: string;
            /**
             * User
             * @example ada
             */
            user: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "password" | "oidc" | "api-token";
            /**
             * Description
             * @default
             * @example nightly deployment
             */
            description: string;
            scope: components["schemas"]["TokenScope"] | null;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * DeclaredResources
         * @description The resources that an external service says it uses. They are listed, not reserved.
         */
        DeclaredResources: {
            /**
             * Cpu
             * @example 2
             */
            cpu: string | null;
            /**
             * Memory
             * @example 4Gi
             */
            memory: string | null;
            /**
             * Gpu
             * @example 1
             */
            gpu: string | null;
            /**
             * Storage
             * @example 100Gi
             */
            storage: string | null;
        };
        /**
         * Delivery
         * @description A webhook request, or a poll that found something, and what came of it.
         *
         *     Attributes:
         *         id: A digest that is equal for duplicates.
         *         host_id: The ID under which the Git host lists the delivery.
         *         event: The host's name of the event, such as `push`.
         *         events: What the request reports. It is empty for a poll and for an event that has no effect.
         *         message: The reason for the status.
         *         notes: What other features, such as previews, did with the events. Null until they have seen them.
         *         commit: The commit at which the repository had the application's ref at `checked_at`.
         *         attempts: The number of attempts that ended with a temporary error. The next one is due at `retry_at`.
         *         duplicates: How often it was received again.
         */
        Delivery: {
            /**
             * Id
             * @example 5d41402abc4b2a76b9719d911017c592
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /** Source */
            source: ("github" | "gitlab" | "gitea" | "bitbucket") | "poll";
            /**
             * Host Id
             * @default
             */
            host_id: string;
            /**
             * Event
             * @default
             */
            event: string;
            /**
             * Events
             * @default []
             */
            events: (components["schemas"]["PushEvent"] | components["schemas"]["PullRequestEvent"])[];
            /**
             * Status
             * @default pending
             * @enum {string}
             */
            status: "pending" | "deploying" | "succeeded" | "failed" | "superseded" | "ignored" | "rejected";
            /**
             * Message
             * @default
             */
            message: string;
            /** Notes */
            notes: string[] | null;
            /**
             * Commit
             * @default
             */
            commit: string;
            /** Checked At */
            checked_at: string | null;
            /**
             * Deployment Id
             * @default
             */
            deployment_id: string;
            /**
             * Attempts
             * @default 0
             */
            attempts: number;
            /** Retry At */
            retry_at: string | null;
            /**
             * Duplicates
             * @default 0
             */
            duplicates: number;
            /**
             * Received At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            received_at: string;
        };
        /**
         * DeliveryList
         * @description Deliveries, newest first.
         */
        DeliveryList: {
            /** Deliveries */
            deliveries: components["schemas"]["Delivery"][];
        };
        /**
         * DeliveryReceipt
         * @description The response to a Git host. A duplicate has no effect.
         */
        DeliveryReceipt: {
            /**
             * Id
             * @example 5d41402abc4b2a76b9719d911017c592
             */
            id: string;
            /**
             * Status
             * @enum {string}
             */
            status: "pending" | "deploying" | "succeeded" | "failed" | "superseded" | "ignored" | "rejected";
            /** Is Duplicate */
            is_duplicate: boolean;
        };
        /**
         * DeployComponentsBody
         * @description Components to deploy, together with their dependencies. Empty means all.
         */
        DeployComponentsBody: {
            /**
             * Components
             * @default []
             * @example [
             *       "frontend",
             *       "backend"
             *     ]
             */
            components?: string[];
        };
        /**
         * Deployment
         * @description One execution of a plan.
         *
         *     `id` is `{app}.{number}`. `node` is the node that reads the sources and builds the images. `trace` is the trace ID
         *     if `telemetry.endpoint` is configured. `actor` started the change: a principal such as `local-admin`, `system`
         *     or `temporal-client`.
         */
        Deployment: {
            /** Id */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /** Number */
            number: number;
            /** Epoch */
            epoch: number;
            /**
             * Cause
             * @enum {string}
             */
            cause: "deploy" | "heal" | "scale" | "autoscale" | "migrate" | "rollback" | "retry" | "recover" | "stop" | "start" | "restart" | "delete" | "configure" | "rollout";
            /**
             * Actor
             * @default unknown
             */
            actor: string;
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Node
             * @default
             */
            node: string;
            /**
             * Status
             * @default running
             * @enum {string}
             */
            status: "running" | "succeeded" | "failed" | "rolled-back" | "cancelled";
            /**
             * Revision
             * @default 0
             */
            revision: number;
            /**
             * Previous Revision
             * @default 0
             */
            previous_revision: number;
            progress: components["schemas"]["DeploymentProgress"] | null;
            failure: components["schemas"]["DeploymentFailure"] | null;
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Finished At */
            finished_at: string | null;
            /**
             * Trace
             * @default
             */
            trace: string;
        };
        /**
         * DeploymentBuildLog
         * @description Output of a deployment's build. Only a component's last build is kept: `replaced` means that it is gone.
         */
        DeploymentBuildLog: {
            /**
             * Lines
             * @default []
             * @example [
             *       "Step 1/5 : FROM node:20-slim"
             *     ]
             */
            lines: string[];
            /**
             * Replaced
             * @default false
             */
            replaced: boolean;
        };
        /**
         * DeploymentFailure
         * @description Why a deployment failed.
         *
         *     `code` is a stable error code. `where` locates the problem, for example a file and line or a key. `log` holds the
         *     last log lines of the failed instance. `observed` holds overrides that would match the observed behavior.
         *     `rollback_leftovers` lists what the rollback could not undo.
         */
        DeploymentFailure: {
            /** Code */
            code: string;
            /** Message */
            message: string;
            /**
             * Hint
             * @default
             */
            hint: string;
            /**
             * Where
             * @default
             */
            where: string;
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Log
             * @default []
             */
            log: string[];
            /**
             * Observed
             * @default {}
             */
            observed: {
                [key: string]: string;
            };
            /**
             * Rollback Leftovers
             * @default []
             */
            rollback_leftovers: string[];
        };
        /**
         * DeploymentList
         * @description List of deployments, newest first.
         */
        DeploymentList: {
            /** Deployments */
            deployments: components["schemas"]["Deployment"][];
        };
        /**
         * DeploymentProgress
         * @description Progress of a deployment, returned by the `progress` query and shown in the Temporal web UI.
         *
         *     `rollback_leftovers` lists what remains of a deployment that was rolled back, failed or was cancelled. `commit` is
         *     the Git commit being deployed, once it is known.
         */
        DeploymentProgress: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Deployment Id
             * @default
             */
            deployment_id: string;
            /**
             * Revision
             * @default 0
             */
            revision: number;
            /**
             * Commit
             * @default
             */
            commit: string;
            /**
             * Status
             * @default running
             * @enum {string}
             */
            status: "running" | "succeeded" | "failed" | "rolled-back" | "cancelled";
            /**
             * Step
             * @default
             */
            step: string;
            /**
             * Components
             * @default []
             */
            components: components["schemas"]["ComponentProgress"][];
            failure: components["schemas"]["DeploymentFailure"] | null;
            /**
             * Rollback Leftovers
             * @default []
             */
            rollback_leftovers: string[];
            /**
             * @default {
             *       "steps": [],
             *       "operations": [],
             *       "attempt": 0
             *     }
             */
            timeline: components["schemas"]["Timeline"];
        };
        /**
         * DetectedComponent
         * @description A detected component. Exactly one of `image` and `build` is set.
         */
        DetectedComponent: {
            /**
             * Id
             * @example order-api
             */
            id: string;
            /**
             * Name
             * @description Display name.
             * @example Order Api
             */
            name: string;
            /**
             * Type
             * @example api
             * @enum {string}
             */
            type: "web" | "api" | "worker" | "database" | "cache" | "queue" | "job" | "static";
            /**
             * Language
             * @example python
             */
            language: string | null;
            /**
             * Framework
             * @example fastapi
             */
            framework: string | null;
            requirements: components["schemas"]["DetectedResourceRequirements"];
            /**
             * Root
             * @description Directory in the repository.
             * @example orders
             */
            root: string;
            /** Image */
            image: string | null;
            /**
             * Pull Policy
             * @default missing
             * @enum {string}
             */
            pull_policy: "missing" | "always";
            build: components["schemas"]["BuildSpec"] | null;
            /** Entrypoint */
            entrypoint: string[] | null;
            /** Command */
            command: string[] | null;
            /**
             * Start Command
             * @example uvicorn app:app
             */
            start_command: string | null;
            /** Ports */
            ports: components["schemas"]["Port"][];
            /** Env */
            env: components["schemas"]["EnvVar"][];
            health: components["schemas"]["HealthCheck"] | null;
            limits: components["schemas"]["CircuitBreakerLimits"] | null;
            ejection: components["schemas"]["OutlierDetection"] | null;
            /** Session Affinity */
            session_affinity: ("cookie" | "client-ip") | null;
            /** Volumes */
            volumes: components["schemas"]["Volume"][];
            /**
             * Replicas
             * @default 1
             */
            replicas: number;
            /**
             * Singleton
             * @default false
             */
            singleton: boolean;
            /**
             * Schedules
             * @default []
             */
            schedules: components["schemas"]["JobSchedule"][];
            placement: components["schemas"]["PlacementConstraints"] | null;
            rollout: components["schemas"]["RolloutStrategy"] | null;
            /** User */
            user: string | null;
            /**
             * Capabilities
             * @default []
             */
            capabilities: string[];
            /** Working Dir */
            working_dir: string | null;
            /**
             * Aliases
             * @default []
             */
            aliases: string[];
            /**
             * Files
             * @default []
             */
            files: components["schemas"]["ContainerFile"][];
            /**
             * @default {
             *       "network": "app",
             *       "extra_hosts": {},
             *       "dns": [],
             *       "dns_search": [],
             *       "dns_options": [],
             *       "init": true,
             *       "tty": false,
             *       "stdin": false,
             *       "stop_grace_period_s": 10,
             *       "restart": "always",
             *       "read_only": false,
             *       "tmpfs": {},
             *       "code_volumes": [],
             *       "shm_bytes": 0,
             *       "pids": 512,
             *       "bandwidth_bps": 0,
             *       "ulimits": {},
             *       "sysctls": {},
             *       "groups": [],
             *       "cap_drop": [],
             *       "oom_score": 0,
             *       "labels": {}
             *     }
             */
            container: components["schemas"]["ContainerOptions"];
            /**
             * Rewrites
             * @default []
             */
            rewrites: components["schemas"]["SourceRewrite"][];
            /**
             * Rewrite Source
             * @default true
             */
            rewrite_source: boolean;
        };
        /**
         * DetectedDag
         * @description Dependency graph of the detected components.
         */
        DetectedDag: {
            /** Edges */
            edges: components["schemas"]["Edge"][];
        };
        /**
         * DetectedResourceRequirements
         * @description Resource requirements including storage.
         */
        DetectedResourceRequirements: {
            /**
             * Cpu
             * @description cores
             * @example 1
             */
            cpu: number;
            /**
             * Memory
             * @description MiB
             * @example 512
             */
            memory: number;
            /**
             * Gpu
             * @description devices
             * @example 0
             */
            gpu: number;
            /**
             * Storage
             * @description MiB
             * @example 0
             */
            storage: number;
        };
        /**
         * Device
         * @description A device that the ledger can grant.
         *
         *     Attributes:
         *         id: Unique on its provider. For an NVIDIA GPU or MIG instance, its UUID.
         *         memory_bytes: Zero if unknown.
         *         problem: Why it is unhealthy.
         *         utilization: The fraction of recent time in which it was busy, or null if that is not measured.
         *         parent_id: For a MIG instance, the GPU that it is part of. That GPU is not listed itself.
         *         used_millis: For a peer's device, the thousandths that are granted, except to the tasks of this node.
         */
        Device: {
            /**
             * Id
             * @example gpu0
             */
            id: string;
            /**
             * Kind
             * @default gpu
             * @example gpu
             */
            kind: string;
            /**
             * Model
             * @default
             * @example NVIDIA A100-SXM4-40GB
             */
            model: string;
            /**
             * Memory Bytes
             * @default 0
             */
            memory_bytes: number;
            /**
             * Health
             * @default healthy
             * @enum {string}
             */
            health: "healthy" | "unhealthy";
            /**
             * Problem
             * @default
             */
            problem: string;
            /** Utilization */
            utilization: number | null;
            /** Parent Id */
            parent_id: string | null;
            /**
             * Used Millis
             * @default 0
             */
            used_millis: number;
        };
        /**
         * DeviceGrant
         * @description A device, or a share of it in thousandths, that a lease holds. Shares are accounted, but not enforced.
         */
        DeviceGrant: {
            /**
             * Device Id
             * @example gpu0
             */
            device_id: string;
            /**
             * Kind
             * @default gpu
             * @example gpu
             */
            kind: string;
            /**
             * Millis
             * @default 1000
             */
            millis: number;
        };
        /**
         * DeviceHolder
         * @description A workload that holds a device, or a share of it in thousandths.
         *
         *     Attributes:
         *         id: The ID of the task, claim or allocation, the name of the application, or the ID of the peer's lease.
         *         name: The workload's name if it has one, the application's component, or the peer's name.
         */
        DeviceHolder: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "task" | "claim" | "allocation" | "application" | "peer";
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /**
             * Name
             * @example train
             */
            name: string;
            /**
             * Millis
             * @example 500
             */
            millis: number;
        };
        /**
         * DeviceList
         * @description The devices of this node and its peers, ordered by provider.
         */
        DeviceList: {
            /** Devices */
            devices: components["schemas"]["DeviceStatus"][];
            /** Counted */
            counted: components["schemas"]["CountedGpus"][];
        };
        /**
         * DeviceNeeds
         * @description The devices that an instance needs. The amount of GPU is `gpu_millis` of its resources.
         *
         *     Attributes:
         *         gpu_models: Each GPU must be of one of these models. Whole words are compared, ignoring case: `a100` matches
         *             `NVIDIA A100-SXM4-40GB`, and `A10` does not.
         *         gpu_memory_bytes: The least memory of each GPU, including the part that other shares of it use.
         *         counts: The number of whole devices of each other kind.
         */
        DeviceNeeds: {
            /**
             * Gpu Models
             * @default []
             * @example [
             *       "A100",
             *       "H100"
             *     ]
             */
            gpu_models: string[];
            /**
             * Gpu Memory Bytes
             * @default 0
             */
            gpu_memory_bytes: number;
            /**
             * Counts
             * @default {}
             * @example {
             *       "fpga": 1
             *     }
             */
            counts: {
                [key: string]: number;
            };
        };
        /**
         * DeviceOption
         * @description A device of the chosen provider just before the placement. `rejection` says why it could not be granted.
         */
        DeviceOption: {
            /** Device Id */
            device_id: string;
            /** Kind */
            kind: string;
            /**
             * Model
             * @default
             */
            model: string;
            /**
             * Memory Bytes
             * @default 0
             */
            memory_bytes: number;
            /** Free Millis */
            free_millis: number;
            /**
             * Rejection
             * @default
             */
            rejection: string;
        };
        /**
         * DeviceStatus
         * @description A device on a provider.
         *
         *     Attributes:
         *         is_peer: A peer owns it. Its state is then seconds old, and only this node's holders are known.
         *         is_lent: False if a peer owns it and lends no device of its kind.
         *         granted_millis: The thousandths that are granted, to anyone.
         *         free_millis: The thousandths that can still be granted: none if it is unhealthy or its provider is not active.
         */
        DeviceStatus: {
            device: components["schemas"]["Device"];
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /**
             * Provider Status
             * @enum {string}
             */
            provider_status: "active" | "unreachable" | "draining";
            /**
             * Node
             * @example rack-1
             */
            node: string;
            /** Is Peer */
            is_peer: boolean;
            /** Is Lent */
            is_lent: boolean;
            /** Granted Millis */
            granted_millis: number;
            /** Free Millis */
            free_millis: number;
            /** Holders */
            holders: components["schemas"]["DeviceHolder"][];
        };
        /**
         * DiscoveredProvider
         * @description A provider of another node. Those of members are also placement candidates, with a `ProviderState`.
         *
         *     `status` is `unverified` if no member signed the description, `suspect` while its node is not known to be alive,
         *     and otherwise what its node reports.
         */
        DiscoveredProvider: {
            /** Node Id */
            node_id: string;
            /** Node Name */
            node_name: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "unreachable" | "draining" | "unverified" | "suspect";
            provider: components["schemas"]["AdvertisedProvider"];
        };
        /**
         * DomainBody
         * @description A domain's target and TLS configuration.
         *
         *     `certificate` is `internal` (issued by the internal CA), `acme`, `uploaded` (pass `chain` and `key` as PEM;
         *     neither is returned) or `none` (HTTP only). `port` 0 selects the component's first HTTP port. `allow_http` serves
         *     plain HTTP instead of redirecting it to HTTPS. `redirect_to` redirects all requests to another domain.
         */
        DomainBody: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port?: number;
            /**
             * Certificate
             * @default internal
             * @enum {string}
             */
            certificate?: "internal" | "uploaded" | "acme" | "none";
            /** Chain */
            chain?: string | null;
            /** Key */
            key?: string | null;
            /**
             * Allow Http
             * @default false
             */
            allow_http?: boolean;
            /** Redirect To */
            redirect_to?: string | null;
        };
        /**
         * DomainList
         * @description List of domains.
         */
        DomainList: {
            /** Domains */
            domains: components["schemas"]["DomainView"][];
        };
        /**
         * DomainView
         * @description Status of a domain.
         *
         *     `state` is `ready` (served at `url`), `waiting` (for its certificate) or `failed` (see `problem`). `warning`
         *     reports an upcoming failure, such as an expiring certificate.
         */
        DomainView: {
            /**
             * Host
             * @example shop.localhost
             */
            host: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /** Port */
            port: number;
            /**
             * Url
             * @example https://shop.localhost
             */
            url: string;
            /**
             * Certificate
             * @enum {string}
             */
            certificate: "internal" | "uploaded" | "acme" | "none";
            /** Allow Http */
            allow_http: boolean;
            /** Redirect To */
            redirect_to: string | null;
            /**
             * State
             * @enum {string}
             */
            state: "ready" | "waiting" | "failed";
            /**
             * Problem
             * @default
             */
            problem: string;
            /**
             * Warning
             * @default
             */
            warning: string;
            /**
             * Issuer
             * @default
             */
            issuer: string;
            /** Not Before */
            not_before: string | null;
            /** Not After */
            not_after: string | null;
        };
        /**
         * Draft
         * @description The components that a deployment without a fetch would run.
         *
         *     `overrides` includes those of the request. `detected_edges` are the dependencies without overrides, and `removed`
         *     lists the components that overrides remove. The draft cannot be deployed while it has `missing` variables or
         *     `problems`.
         */
        Draft: {
            source: components["schemas"]["SourceSnapshot"];
            /** Components */
            components: components["schemas"]["Component"][];
            /** Edges */
            edges: components["schemas"]["Edge"][];
            /** Detected Edges */
            detected_edges: components["schemas"]["Edge"][];
            /** Removed */
            removed: string[];
            /** Evidence */
            evidence: components["schemas"]["Evidence"][];
            /** Warnings */
            warnings: components["schemas"]["AnalysisWarning"][];
            overrides: components["schemas"]["AppOverrides"];
            /** Missing */
            missing: components["schemas"]["UnsetVariable"][];
            /** Problems */
            problems: components["schemas"]["DeploymentFailure"][];
        };
        /**
         * DraftBody
         * @description Overrides to merge into the stored ones, as in a deployment request. An empty value removes one.
         */
        DraftBody: {
            /**
             * Settings
             * @default {}
             * @example {
             *       "web.env.GREETING": "hello"
             *     }
             */
            settings?: {
                [key: string]: string;
            };
        };
        /**
         * Drain
         * @description One run of `DrainProvider`. It has succeeded once all its moves have; a new plan shows what is left.
         */
        Drain: {
            /**
             * Provider Id
             * @example rack-2
             */
            provider_id: string;
            /**
             * Run Id
             * @description The run of the workflow `drain.PROVIDER`.
             */
            run_id: string;
            /**
             * Status
             * @enum {string}
             */
            status: "running" | "succeeded" | "failed" | "cancelled";
            /** Moves */
            moves: components["schemas"]["DrainMoveProgress"][];
            failure: components["schemas"]["DeploymentFailure"] | null;
        };
        /**
         * DrainBody
         * @description The moves of a confirmed plan, in order. Each has the plan's `components`, and its `target` as `to`.
         */
        DrainBody: {
            /**
             * Moves
             * @example [
             *       {
             *         "app": "shop",
             *         "components": [
             *           "db"
             *         ],
             *         "to": "cluster"
             *       }
             *     ]
             */
            moves: components["schemas"]["MoveRequest"][];
        };
        /**
         * DrainMove
         * @description The move that takes all of one application off the provider.
         */
        DrainMove: {
            /**
             * App
             * @example shop
             */
            app: string;
            plan: components["schemas"]["MovePlan"];
        };
        /**
         * DrainMoveProgress
         * @description The state of one move of a drain. A running one has no `step` while it waits for another change.
         */
        DrainMoveProgress: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Components */
            components: string[];
            /**
             * To
             * @description The ID of the target provider.
             */
            to: string;
            /**
             * Status
             * @default pending
             * @enum {string}
             */
            status: "pending" | "running" | "succeeded" | "failed" | "cancelled";
            /** Step */
            step: ("preparing" | "copying" | "stopping" | "synchronizing" | "verifying" | "starting") | null;
        };
        /**
         * DrainPlan
         * @description The plan of a drain. The provider is drained once it has neither `moves` nor `remaining` work.
         *
         *     Attributes:
         *         unused_volumes: Volumes on the provider that no component uses, such as the sources of unconfirmed moves.
         */
        DrainPlan: {
            /**
             * Provider Id
             * @example rack-2
             */
            provider_id: string;
            /** Moves */
            moves: components["schemas"]["DrainMove"][];
            /** Remaining */
            remaining: components["schemas"]["DrainRemainder"][];
            /**
             * Unused Volumes
             * @example [
             *       "shop/db/data"
             *     ]
             */
            unused_volumes: string[];
        };
        /**
         * DrainRemainder
         * @description Work that a drain does not move. A `lease` is the work of another node.
         */
        DrainRemainder: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "application" | "task" | "claim" | "allocation" | "lease";
            /**
             * Name
             * @example shop
             */
            name: string;
            /**
             * Reason
             * @example shop is stopped.
             */
            reason: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * DriftFinding
         * @description A difference between a provider and the store, and the action that corrects it.
         *
         *     - `remove`: remove the resource from the provider.
         *     - `adopt`: record the instance, which matches its stored spec.
         *     - `admit`: route traffic to the instance.
         *     - `forget`: delete the stored record.
         *     - `close`: close the service's listeners.
         *     - `heal`, `stop`: start a change that redeploys or stops the application.
         *     - `keep`: leave the resource, because it holds data.
         *     - `wait`: wait for the running change.
         *
         *     `outcome` is empty if no action was attempted, and `left` if it was skipped because the state changed or another
         *     workflow is handling the resource. For `left` and `failed`, `problem` gives the reason.
         */
        DriftFinding: {
            /**
             * Kind
             * @example instance
             * @enum {string}
             */
            kind: "application" | "instance" | "endpoint" | "service" | "network" | "volume" | "gateway" | "lease" | "port" | "secret";
            /**
             * Name
             * @example iarnet-shop-web-r1-0
             */
            name: string;
            /**
             * App
             * @default
             * @example shop
             */
            app: string;
            /**
             * Id
             * @description The provider's ID of the resource.
             * @default
             */
            id: string;
            /**
             * Action
             * @example remove
             * @enum {string}
             */
            action: "remove" | "adopt" | "admit" | "forget" | "close" | "heal" | "stop" | "keep" | "wait";
            /**
             * Reason
             * @example shop was deleted
             */
            reason: string;
            /**
             * Outcome
             * @default
             * @enum {string}
             */
            outcome: "" | "done" | "left" | "failed";
            /**
             * Problem
             * @default
             */
            problem: string;
        };
        /**
         * Edge
         * @description A dependency: `from` starts once `to` meets `condition`.
         *
         *     `env` is the environment variable that `from` reads to locate `to`, if the analysis found one.
         */
        Edge: {
            /**
             * From
             * @example web
             */
            from: string;
            /**
             * To
             * @example web
             */
            to: string;
            /**
             * Type
             * @default tcp
             * @enum {string}
             */
            type: "http" | "grpc" | "websocket" | "tcp" | "udp" | "database" | "cache" | "queue" | "volume" | "order";
            /**
             * Condition
             * @default healthy
             * @enum {string}
             */
            condition: "started" | "healthy" | "completed";
            /** Env */
            env: string | null;
        };
        /**
         * EditBranch
         * @description The edits that the node holds for an application. `head` and `base` are null if there are none.
         *
         *     `base` is the upstream commit below the edits, and `commits` lists them newest first. `deployed` is the commit
         *     that runs or ran last, and `latest` the latest import. `deployed_is_edit` stays true if the edits are discarded.
         */
        EditBranch: {
            /** Head */
            head: string | null;
            /** Base */
            base: string | null;
            /** Commits */
            commits: components["schemas"]["EditCommit"][];
            /** Deployed */
            deployed: string | null;
            /** Deployed Is Edit */
            deployed_is_edit: boolean;
            /** Latest */
            latest: string | null;
        };
        /**
         * EditCommit
         * @description A commit that was saved on the node.
         */
        EditCommit: {
            /**
             * Commit
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            commit: string;
            /** Message */
            message: string;
            /** Author */
            author: string;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
        };
        /**
         * EndpointBody
         * @description Load-balancing weight of an endpoint, relative to the other endpoints of its component.
         */
        EndpointBody: {
            /**
             * Weight
             * @example 100
             */
            weight: number;
        };
        /**
         * EndpointList
         * @description List of endpoints. `problem` explains why load figures are missing.
         */
        EndpointList: {
            /** Endpoints */
            endpoints: components["schemas"]["EndpointView"][];
            /**
             * Problem
             * @default
             */
            problem: string;
        };
        /**
         * EndpointLoad
         * @description Current load of an endpoint, as counted by the gateway.
         *
         *     `ejected` means that outlier detection has temporarily removed it from load balancing.
         */
        EndpointLoad: {
            /** Instance */
            instance: string;
            /**
             * Connections
             * @default 0
             */
            connections: number;
            /**
             * Requests
             * @default 0
             */
            requests: number;
            /**
             * Requests Total
             * @default 0
             */
            requests_total: number;
            /**
             * Errors Total
             * @default 0
             */
            errors_total: number;
            /**
             * Healthy
             * @default true
             */
            healthy: boolean;
            /**
             * Ejected
             * @default false
             */
            ejected: boolean;
        };
        /**
         * EndpointPort
         * @description A port of an endpoint, with its protocol.
         */
        EndpointPort: {
            /** Port */
            port: number;
            /**
             * Protocol
             * @enum {string}
             */
            protocol: "http" | "grpc" | "websocket" | "tcp" | "udp";
        };
        /**
         * EndpointView
         * @description Status of an endpoint.
         *
         *     Deployments don't manage `external` endpoints. `load` and `health` come from the gateway, if it is available. An
         *     `ejected` endpoint failed too often and temporarily receives no traffic.
         */
        EndpointView: {
            /**
             * Instance
             * @example iarnet-shop-api-r2-0
             */
            instance: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /** Provider Id */
            provider_id: string;
            /** Revision */
            revision: number | null;
            /**
             * Address
             * @example 10.210.8.3
             */
            address: string;
            /** Ports */
            ports: components["schemas"]["EndpointPort"][];
            /** Weight */
            weight: number;
            /**
             * State
             * @enum {string}
             */
            state: "active" | "suspended" | "draining" | "held";
            /**
             * Health
             * @enum {string}
             */
            health: "healthy" | "unhealthy" | "ejected" | "unknown";
            /** External */
            external: boolean;
            load: components["schemas"]["EndpointLoad"] | null;
        };
        /**
         * EnvPatch
         * @description Variables to set and remove, for `component` or else for the application.
         */
        EnvPatch: {
            /** Component */
            component?: string | null;
            /**
             * Env
             * @default {}
             * @example {
             *       "LOG_LEVEL": "debug"
             *     }
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secret Env
             * @default {}
             * @example {
             *       "DB_PASSWORD": "correct-horse"
             *     }
             */
            secret_env?: {
                [key: string]: string;
            };
            /**
             * Unset
             * @default []
             */
            unset?: string[];
        };
        /**
         * EnvUpdate
         * @description The deployment that applies the variables, or null if they were stored for the application's next start.
         */
        EnvUpdate: {
            run: components["schemas"]["RunAccepted"] | null;
        };
        /**
         * EnvVar
         * @description An environment variable. `{secret}` in `value` is replaced with the stored secret that `secret` names.
         *
         *     A variable with neither `value` nor `secret` is read by the code but not set. `required` means that the component
         *     cannot start without it.
         */
        EnvVar: {
            /** Name */
            name: string;
            /** Value */
            value: string | null;
            /** Secret */
            secret: string | null;
            /**
             * Required
             * @default false
             */
            required: boolean;
        };
        /**
         * EnvironmentList
         * @description The base application, then its permanent environments, then its previews.
         */
        EnvironmentList: {
            /**
             * Base
             * @example shop
             */
            base: string;
            /** Environments */
            environments: components["schemas"]["EnvironmentView"][];
        };
        /**
         * EnvironmentView
         * @description An environment and the state of its application `app`.
         *
         *     `promotion` names the revision whose images it runs. `urls` are those of its domains. `pull_request` and
         *     `expires_at` are set only for a preview.
         */
        EnvironmentView: {
            /**
             * Name
             * @example staging
             */
            name: string;
            /**
             * App
             * @example shop-staging
             */
            app: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "base" | "permanent" | "preview";
            /**
             * Ref
             * @example develop
             */
            ref: string;
            /**
             * Status
             * @enum {string}
             */
            status: "idle" | "importing" | "deploying" | "running" | "degraded" | "stopping" | "stopped" | "failed" | "deleting";
            /** Revision */
            revision: number;
            /**
             * Commit
             * @example 9fceb02d0ae598e95dc970b74767f19372d61af8
             */
            commit: string | null;
            promotion: components["schemas"]["Promotion"] | null;
            /** Inherits From */
            inherits_from: string | null;
            /**
             * Inherit Secrets
             * @example [
             *       "SENTRY_DSN"
             *     ]
             */
            inherit_secrets: string[];
            /**
             * Urls
             * @example [
             *       "https://staging.example.org"
             *     ]
             */
            urls: string[];
            /** Pull Request */
            pull_request: number | null;
            /** Expires At */
            expires_at: string | null;
        };
        /**
         * EventCondition
         * @description An event has a kind that matches one of the patterns, in which `*` stands for any text.
         */
        EventCondition: {
            /**
             * Type
             * @constant
             */
            type: "event";
            /** Events */
            events: string[];
            /**
             * Resolved By
             * @default []
             */
            resolved_by: string[];
            /**
             * Expires After S
             * @description Resolve this long after the latest event. By default one hour, or never with `resolved_by`.
             */
            expires_after_s: number | null;
        };
        /**
         * EventList
         * @description List of events, oldest first.
         */
        EventList: {
            /** Events */
            events: components["schemas"]["AppEvent"][];
        };
        /**
         * EventPage
         * @description A page of events, newest first. `next_before` selects the next page, and is null on the last.
         */
        EventPage: {
            /** Events */
            events: components["schemas"]["AppEvent"][];
            /** Next Before */
            next_before: number | null;
        };
        /**
         * Evidence
         * @description The source of an analysis fact. `fact` is `component`, `component.field` or `from->to`.
         */
        Evidence: {
            /** Fact */
            fact: string;
            /** Value */
            value: string;
            /** File */
            file: string;
            /** Line */
            line: number | null;
            /**
             * Confidence
             * @default 1
             */
            confidence: number;
            /**
             * Detector
             * @default
             */
            detector: string;
        };
        /**
         * ExecBody
         * @description Command as an argument vector. For shell syntax, use `["sh", "-c", "…"]`.
         */
        ExecBody: {
            /**
             * Command
             * @example [
             *       "python",
             *       "manage.py",
             *       "createsuperuser",
             *       "--noinput"
             *     ]
             */
            command: string[];
            /**
             * Instance
             * @description Name of the instance. Defaults to the component's first running instance.
             */
            instance?: string | null;
        };
        /**
         * ExecResult
         * @description Result of a command. `output` holds the last 256 KiB of stdout and stderr combined.
         */
        ExecResult: {
            /** Exit Code */
            exit_code: number;
            /**
             * Output
             * @default
             * @example No migrations to apply.
             */
            output: string;
        };
        /**
         * ExportedDraft
         * @description The text of an `iarnet.yaml`.
         *
         *     `notes` name the settings that the format cannot express, the overrides to keep, and what differs when the commit
         *     is analyzed with the file. Without notes, the file gives the same components and dependencies.
         */
        ExportedDraft: {
            /**
             * Content
             * @example components:
             *       web:
             *         image: nginx:stable
             */
            content: string;
            /** Notes */
            notes: string[];
        };
        /**
         * FileContent
         * @description A file at a commit.
         *
         *     `text` has the file's own line endings. It is the target of a symlink, the commit of a submodule, and None for a
         *     binary file. `read_only` says why the file can't be edited. With `not-utf-8`, invalid bytes are shown as U+FFFD.
         *     `truncated` means that `text` is only the beginning.
         */
        FileContent: {
            /**
             * Commit
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            commit: string;
            /**
             * Path
             * @example web/index.html
             */
            path: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "file" | "executable" | "symlink" | "submodule";
            /** Size Bytes */
            size_bytes: number;
            /** Text */
            text: string | null;
            /** Truncated */
            truncated: boolean;
            /** Read Only */
            read_only: ("binary" | "not-utf-8" | "too-large" | "symlink" | "submodule" | "protected") | null;
        };
        /**
         * FileDifference
         * @description A file that differs between two commits. The numbers of lines are None for a binary or very large file.
         */
        FileDifference: {
            /**
             * Path
             * @example web/index.html
             */
            path: string;
            /**
             * Status
             * @enum {string}
             */
            status: "added" | "deleted" | "modified";
            /** Old Kind */
            old_kind: ("file" | "executable" | "symlink" | "submodule") | null;
            /** New Kind */
            new_kind: ("file" | "executable" | "symlink" | "submodule") | null;
            /** Additions */
            additions: number | null;
            /** Deletions */
            deletions: number | null;
        };
        /**
         * FileEdit
         * @description The new text of a file, stored exactly as given, or null to delete the file. A file keeps its mode.
         */
        FileEdit: {
            /**
             * Path
             * @example web/index.html
             */
            path: string;
            /** Text */
            text: string | null;
        };
        /**
         * FileEntry
         * @description A file in a commit. Directories are implied by the paths.
         */
        FileEntry: {
            /**
             * Path
             * @example web/index.html
             */
            path: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "file" | "executable" | "symlink" | "submodule";
        };
        /**
         * FileHandling
         * @description The handling of written files by an operation that does not simply save them.
         *
         *     Attributes:
         *         discard: The application is deleted with its data.
         *         is_final: No component remains to which a user could add a volume.
         *         may_recreate: A stopped instance is adopted, and the provider replaces it if it cannot start.
         *         restore: The directories whose files this change copies into volumes.
         */
        FileHandling: {
            /**
             * Discard
             * @default false
             */
            discard: boolean;
            /**
             * Is Final
             * @default false
             */
            is_final: boolean;
            /**
             * May Recreate
             * @default false
             */
            may_recreate: boolean;
            /**
             * Restore
             * @default []
             */
            restore: string[];
        };
        /**
         * FileListing
         * @description The first files of a commit that match a filter, sorted by path.
         *
         *     `total` counts all matches. `unlisted` counts the files that are left out because their names are not UTF-8.
         */
        FileListing: {
            /**
             * Commit
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            commit: string;
            /** Files */
            files: components["schemas"]["FileEntry"][];
            /** Total */
            total: number;
            /** Unlisted */
            unlisted: number;
        };
        /**
         * FirewallRuleList
         * @description The rules of an application, ordered by ID.
         */
        FirewallRuleList: {
            /** Rules */
            rules: components["schemas"]["FirewallRuleStatus"][];
        };
        /**
         * FirewallRuleRemoval
         * @description A removed rule. It may remain in force on `pending_providers` until they respond.
         */
        FirewallRuleRemoval: {
            /**
             * Id
             * @example deny-egress
             */
            id: string;
            /** Pending Providers */
            pending_providers: string[];
        };
        /**
         * FirewallRuleSpec
         * @description The kind and the subject of a firewall rule.
         *
         *     - `allow-app` lets the application `source_app` reach `port` of `component`.
         *     - `restrict-sources` admits only clients in `sources` to published ports and domains: to those of `port` of
         *       `component`, of all its ports, or of the whole application. The most specific rule for a port applies.
         *     - `deny-egress` lets the application's instances connect only to its own components, and to the ports that other
         *       applications have opened to it.
         *
         *     `port` is the component's own port, not a host port, and stands for both TCP and UDP.
         */
        FirewallRuleSpec: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "allow-app" | "restrict-sources" | "deny-egress";
            /** Component */
            component?: string | null;
            /** Port */
            port?: number | null;
            /** Source App */
            source_app?: string | null;
            /**
             * Sources
             * @default []
             */
            sources?: string[];
        };
        /**
         * FirewallRuleStatus
         * @description A rule, and whether it is in force.
         *
         *     - `enforced`: every provider concerned has confirmed it.
         *     - `pending`: a provider has not confirmed it yet, or is unreachable.
         *     - `failed`: a provider cannot apply it.
         *     - `inactive`: there is nothing to apply it to, for example because the application is stopped.
         */
        FirewallRuleStatus: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "allow-app" | "restrict-sources" | "deny-egress";
            /** Component */
            component: string | null;
            /** Port */
            port: number | null;
            /** Source App */
            source_app: string | null;
            /**
             * Sources
             * @default []
             */
            sources: string[];
            /**
             * Id
             * @example restrict-sources.web.8080
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /** Access Port */
            access_port: number | null;
            /**
             * Is Binding
             * @default false
             */
            is_binding: boolean;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Created By */
            created_by: string;
            /**
             * State
             * @enum {string}
             */
            state: "enforced" | "pending" | "failed" | "inactive";
            /**
             * Message
             * @description Why the rule is not enforced.
             * @default
             */
            message: string;
            /**
             * Address
             * @description For `allow-app`, the `HOST:PORT` to which the source connects.
             * @example gateway.iarnet.internal:61432
             */
            address: string | null;
        };
        /**
         * ForwardTarget
         * @description The instance to which a new connection would be forwarded.
         */
        ForwardTarget: {
            /**
             * Instance
             * @example iarnet-shop-db-r1-0
             */
            instance: string;
        };
        /**
         * ForwardedPort
         * @description A TCP port of a guest that is published on the host.
         *
         *     Without `host_port`, a free one is allocated. `host_ip` limits it to one IPv4 address of the host.
         */
        ForwardedPort: {
            /** Port */
            port: number;
            /** Host Port */
            host_port: number | null;
            /** Host Ip */
            host_ip: string | null;
        };
        /**
         * GitSource
         * @description A Git repository and the part of it to deploy.
         *
         *     `ref` is a branch, tag or commit; empty selects the default branch. `credential` is the name of a stored secret (a
         *     token for HTTPS, a private key for SSH), never the value. `subdir` restricts the application to a directory of the
         *     repository. With a `declaration`, the source is generated: that text is its `iarnet.yaml`, and `url` only
         *     names it.
         */
        GitSource: {
            /** Url */
            url: string;
            /**
             * Ref
             * @default
             */
            ref: string;
            /** Credential */
            credential: string | null;
            /**
             * Subdir
             * @default
             */
            subdir: string;
        };
        /**
         * Group
         * @description A group as this node sees it.
         *
         *     Attributes:
         *         state: Whether this node is a member, or only invited. An invited node sees the group as of its invitation.
         *         leader: The leader's name; empty if it has left and no other has been elected yet.
         *         term: Grows with each election.
         *         is_ordered: Whether a leader orders this node's work. Otherwise that work waits for up to 30 seconds, and
         *             then starts in this node's own order.
         *         queue: The next workload of each member that has any, in the leader's order. The first has the turn.
         *         invited_by: The name of the node that invited this one.
         *         invitation_expires_at: Null for a member.
         */
        Group: {
            /**
             * Id
             * @example 5d41402abc4b2a76
             */
            id: string;
            /**
             * Name
             * @example lab
             */
            name: string;
            /** Max Members */
            max_members: number;
            /**
             * State
             * @enum {string}
             */
            state: "invited" | "member";
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Leader */
            leader: string;
            /** Leader Id */
            leader_id: string;
            /** Term */
            term: number;
            /** Is Ordered */
            is_ordered: boolean;
            /** Members */
            members: components["schemas"]["GroupMember"][];
            /** Queue */
            queue: components["schemas"]["GroupQueueEntry"][];
            /** Invited By */
            invited_by: string;
            /** Invitation Expires At */
            invitation_expires_at: string | null;
        };
        /**
         * GroupInvitationBody
         * @description The ID or name of the member of the network to invite.
         */
        GroupInvitationBody: {
            /**
             * Node
             * @example node2
             */
            node: string;
        };
        /**
         * GroupList
         * @description List of groups.
         */
        GroupList: {
            /** Groups */
            groups: components["schemas"]["Group"][];
        };
        /**
         * GroupMember
         * @description A member of a group. `status` comes from gossip, and is null for a node that gossip does not list.
         */
        GroupMember: {
            /** Node Id */
            node_id: string;
            /** Name */
            name: string;
            /** Status */
            status: ("alive" | "suspect" | "dead" | "left" | "revoked") | null;
            /** Is Leader */
            is_leader: boolean;
            /** Is This Node */
            is_this_node: boolean;
            /**
             * Joined At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            joined_at: string;
        };
        /**
         * GroupMemberList
         * @description List of a group's members, the most senior first.
         */
        GroupMemberList: {
            /** Members */
            members: components["schemas"]["GroupMember"][];
        };
        /**
         * GroupQueueEntry
         * @description A member's next workload in the leader's queue.
         */
        GroupQueueEntry: {
            /**
             * Task Id
             * @example 3f9a1c07be52
             */
            task_id: string;
            /** Priority */
            priority: number;
            /**
             * Submitted At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            submitted_at: string;
            /** Waiting */
            waiting: number;
            /** Node Id */
            node_id: string;
        };
        /**
         * HealthCheck
         * @description Readiness and liveness check of an instance. `retries` consecutive failures make it unready.
         *
         *     It is restarted once it has been unready for `restart_after_s`: by default 300 if it holds data, and otherwise 0.
         *     The type `grpc` uses the grpc.health.v1 protocol, for one `service` or for the whole server. A check that is
         *     `startup_only` runs until the instance is ready, and a TCP check of the same port replaces it afterward.
         */
        HealthCheck: {
            /**
             * Type
             * @default tcp
             * @enum {string}
             */
            type: "http" | "grpc" | "tcp" | "command" | "none";
            /**
             * Path
             * @default /
             */
            path: string;
            /** Service */
            service: string | null;
            /** Port */
            port: number | null;
            /**
             * Command
             * @default []
             */
            command: string[];
            /**
             * Interval S
             * @default 10
             */
            interval_s: number;
            /**
             * Timeout S
             * @default 5
             */
            timeout_s: number;
            /**
             * Start Period S
             * @default 120
             */
            start_period_s: number;
            /**
             * Retries
             * @default 3
             */
            retries: number;
            /** Restart After S */
            restart_after_s: number | null;
            /**
             * Startup Only
             * @default false
             */
            startup_only: boolean;
        };
        /**
         * HelperVolume
         * @description A volume by its key (`{component}/{volume}`).
         *
         *     `path` is where the component mounts it. A cluster notes that on a claim that the helper creates, in order to
         *     recognize an image volume later. It may be empty for a declared volume, and for one that exists.
         *
         *     With `is_scratch`, the volume is always writable, and is created and deleted with the helper.
         */
        HelperVolume: {
            /** Key */
            key: string;
            /**
             * Path
             * @default
             */
            path: string;
            /**
             * Is Scratch
             * @default false
             */
            is_scratch: boolean;
        };
        /**
         * HostCpu
         * @description The processors. `cores` counts logical ones; `model` is empty and `physical_cores` null if unknown.
         */
        HostCpu: {
            /** Model */
            model: string;
            /** Cores */
            cores: number;
            /** Physical Cores */
            physical_cores: number | null;
        };
        /**
         * HostDisk
         * @description The space of a file system. As in `df`, `percent` leaves out the blocks that are reserved for root.
         */
        HostDisk: {
            /**
             * Path
             * @example /
             */
            path: string;
            /** Device */
            device: string;
            /**
             * File System
             * @example ext4
             */
            file_system: string;
            /** Total Bytes */
            total_bytes: number;
            /** Used Bytes */
            used_bytes: number;
            /** Available Bytes */
            available_bytes: number;
            /** Percent */
            percent: number;
        };
        /**
         * HostInfo
         * @description The operating system and hardware of a host. The interfaces that connect its containers are left out.
         */
        HostInfo: {
            /** Hostname */
            hostname: string;
            /**
             * Os
             * @example Debian GNU/Linux 12 (bookworm)
             */
            os: string;
            /** Kernel */
            kernel: string;
            /**
             * Architecture
             * @example x86_64
             */
            architecture: string;
            /**
             * Booted At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            booted_at: string;
            cpu: components["schemas"]["HostCpu"] | null;
            memory: components["schemas"]["HostMemory"] | null;
            /** Disks */
            disks: components["schemas"]["HostDisk"][] | null;
            /** Network Interfaces */
            network_interfaces: components["schemas"]["HostInterface"][] | null;
        };
        /**
         * HostInterface
         * @description A network interface. `addresses` are in CIDR notation; `speed_mbps` is null if the driver reports none.
         */
        HostInterface: {
            /**
             * Name
             * @example eth0
             */
            name: string;
            /** Is Up */
            is_up: boolean;
            /** Mac Address */
            mac_address: string;
            /** Addresses */
            addresses: string[];
            /** Mtu */
            mtu: number;
            /** Speed Mbps */
            speed_mbps: number | null;
        };
        /**
         * HostMemory
         * @description The size of the memory and of the swap space.
         */
        HostMemory: {
            /** Total Bytes */
            total_bytes: number;
            /** Swap Bytes */
            swap_bytes: number;
        };
        /**
         * HostUsage
         * @description A measurement of the `over_s` seconds before `measured_at`. `disk` is the file system of the data directory.
         */
        HostUsage: {
            /**
             * Measured At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            measured_at: string;
            /** Over S */
            over_s: number;
            cpu: components["schemas"]["CpuUsage"] | null;
            memory: components["schemas"]["MemoryUsage"] | null;
            disk: components["schemas"]["HostDisk"] | null;
            network: components["schemas"]["NetworkUsage"] | null;
        };
        /**
         * HostUsageHistory
         * @description The host's mean usage in consecutive steps of `step_s` seconds. `times` are their starts, in Unix time.
         *
         *     Each metric has one value for each time, with null for a gap. Memory and disk are the bytes in use.
         */
        HostUsageHistory: {
            /**
             * Step S
             * @example 15
             */
            step_s: number;
            /** Times */
            times: number[];
            /** Cpu Percent */
            cpu_percent: (number | null)[];
            /** Memory Bytes */
            memory_bytes: (number | null)[];
            /** Disk Bytes */
            disk_bytes: (number | null)[];
            /** Received Bytes Per S */
            received_bytes_per_s: (number | null)[];
            /** Sent Bytes Per S */
            sent_bytes_per_s: (number | null)[];
        };
        /**
         * ImagePin
         * @description An image by content. At least one of `id` and `digest` is set.
         *
         *     Attributes:
         *         id: Its ID on the build engine, if that had it.
         *         digest: The digest of its manifest or index, if it comes from a registry.
         *         is_requested: A pull asked for this image. Peers and clusters run the tag unless this is set.
         */
        ImagePin: {
            /**
             * Id
             * @default
             */
            id: string;
            /**
             * Digest
             * @default
             * @example sha256:4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f
             */
            digest: string;
            /**
             * Is Requested
             * @default false
             */
            is_requested: boolean;
        };
        /**
         * ImageVolumes
         * @description Where the data of a component's image volumes is stored, if not under the component's name. Set by planning.
         *
         *     `owner` replaces that name in their keys. `keys` maps paths to the formerly declared volumes that replica 0 keeps.
         */
        ImageVolumes: {
            /** Owner */
            owner: string | null;
            /**
             * Keys
             * @default {}
             */
            keys: {
                [key: string]: string;
            };
        };
        /**
         * ImportBody
         * @description Replacements for an application's ref and credential. The repository URL can't change.
         */
        ImportBody: {
            /** Ref */
            ref?: string | null;
            /** Credential */
            credential?: string | null;
        };
        /**
         * Instance
         * @description An instance as reported by its provider. `id` is the provider's ID; `address` is the internal IP address.
         *
         *     `undeclared_ports` are missing from its spec, but its image exposes them or it was seen listening on them.
         *     `bridge` is the host's interface in the network of `address`, if the provider has one.
         *     `volumes` holds the keys of the volumes that it mounts, including image volumes (see `iarnet.models.volume`).
         *     `is_restarting` means that it does not run now, but that its platform will start it without being asked.
         *     `exceeded_disk_limit` means that its platform has ended it for that reason, whatever its exit code.
         *     `devices` are those that it has, and `device_problem`, which only `inspect` reports, says that one has failed.
         *     `preemption` says for which work the owner of a peer's provider stops it.
         *     `notes` are for the user, and only the result of deploying the instance has any.
         */
        Instance: {
            /** Name */
            name: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Replica
             * @default 0
             */
            replica: number;
            /**
             * Revision
             * @default 1
             */
            revision: number;
            /**
             * Epoch
             * @default 0
             */
            epoch: number;
            /** Provider Id */
            provider_id: string;
            /** Spec Hash */
            spec_hash: string;
            /**
             * Id
             * @default
             */
            id: string;
            /**
             * State
             * @enum {string}
             */
            state: "pending" | "created" | "running" | "exited" | "lost" | "removed";
            /**
             * Image
             * @default
             */
            image: string;
            /** Address */
            address: string | null;
            /**
             * Bridge
             * @default
             */
            bridge: string;
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["PortBinding"][];
            /**
             * Undeclared Ports
             * @default []
             */
            undeclared_ports: components["schemas"]["PortBinding"][];
            /**
             * Volumes
             * @default []
             */
            volumes: string[];
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
            /**
             * Device Problem
             * @default
             */
            device_problem: string;
            /** Exit Code */
            exit_code: number | null;
            /**
             * Oom Killed
             * @default false
             */
            oom_killed: boolean;
            /**
             * Exceeded Disk Limit
             * @default false
             */
            exceeded_disk_limit: boolean;
            /**
             * Is Restarting
             * @default false
             */
            is_restarting: boolean;
            preemption: components["schemas"]["Preemption"] | null;
            /** Started At */
            started_at: string | null;
            /** Finished At */
            finished_at: string | null;
            /**
             * Message
             * @default
             */
            message: string;
            /**
             * Notes
             * @default []
             */
            notes: string[];
        };
        /**
         * InstanceList
         * @description List of instances.
         */
        InstanceList: {
            /** Instances */
            instances: components["schemas"]["Instance"][];
        };
        /**
         * InstanceSpec
         * @description Everything that a provider needs to run one replica.
         *
         *     `name` is `iarnet-{app}-{component}-r{revision}-{replica}`. `aliases` are the instance's host names on the app's
         *     network. `gateway_hosts` maps the host names that it reaches through the gateway to their address index (see
         *     `ServedPort`). `network_size` is the peak number of concurrent instances of the app, including this one.
         *     `secret_versions` holds the version of each secret by name, so that a rotation changes the hash. `singleton` is
         *     set only for a platform that replaces instances by itself, which must then never run two at the same time.
         *     With `task_files`, the instance has the directories of `TaskFiles`, which are staged before it is deployed.
         *     `workload` tells how to interpret `image` and `command`; only tasks are anything but containers. Every port of
         *     a task is published, and the provider allocates the host ports that are not set. `allocation` tells a peer
         *     from which of the borrower's allocations a task takes its resources. A peer refuses to create an instance for
         *     which it quotes more than `max_price`. `devices` are those that the ledger has granted; the owner of a peer's
         *     provider replaces them with its own choice for `device_needs`.
         *     `priority`, `preemptible` and `is_claim` are those of a task, for the ledger of a peer. `project` selects the
         *     registry credential, and the network of a task. `mounts` are the volumes of bound resources. `image_app` is the
         *     application that built `image`, if that is not `app`.
         *     `image_pin` identifies the content of `image`, whose tag may have moved since.
         */
        InstanceSpec: {
            /** Name */
            name: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "web" | "api" | "worker" | "database" | "cache" | "queue" | "job" | "static";
            /** Owner */
            owner: string;
            /** Revision */
            revision: number;
            /** Replica */
            replica: number;
            /** Epoch */
            epoch: number;
            /** Image */
            image: string;
            image_pin: components["schemas"]["ImagePin"] | null;
            /** Entrypoint */
            entrypoint: string[] | null;
            /** Command */
            command: string[] | null;
            /**
             * Env
             * @default []
             */
            env: components["schemas"]["EnvVar"][];
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["PortBinding"][];
            /**
             * Volumes
             * @default []
             */
            volumes: components["schemas"]["Volume"][];
            /**
             * @default {
             *       "keys": {}
             *     }
             */
            image_volumes: components["schemas"]["ImageVolumes"];
            /**
             * Mounts
             * @default []
             */
            mounts: components["schemas"]["SharedMount"][];
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            resources: components["schemas"]["Resources"];
            /**
             * @default {
             *       "gpu_models": [],
             *       "gpu_memory_bytes": 0,
             *       "counts": {}
             *     }
             */
            device_needs: components["schemas"]["DeviceNeeds"];
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
            health: components["schemas"]["HealthCheck"] | null;
            /** User */
            user: string | null;
            /**
             * Capabilities
             * @default []
             */
            capabilities: string[];
            /** Working Dir */
            working_dir: string | null;
            /**
             * Aliases
             * @default []
             */
            aliases: string[];
            /**
             * Gateway Hosts
             * @default {}
             */
            gateway_hosts: {
                [key: string]: number;
            };
            /**
             * Network Size
             * @default 0
             */
            network_size: number;
            /**
             * Files
             * @default []
             */
            files: components["schemas"]["ContainerFile"][];
            /**
             * @default {
             *       "network": "app",
             *       "extra_hosts": {},
             *       "dns": [],
             *       "dns_search": [],
             *       "dns_options": [],
             *       "init": true,
             *       "tty": false,
             *       "stdin": false,
             *       "stop_grace_period_s": 10,
             *       "restart": "always",
             *       "read_only": false,
             *       "tmpfs": {},
             *       "code_volumes": [],
             *       "shm_bytes": 0,
             *       "pids": 512,
             *       "bandwidth_bps": 0,
             *       "ulimits": {},
             *       "sysctls": {},
             *       "groups": [],
             *       "cap_drop": [],
             *       "oom_score": 0,
             *       "labels": {}
             *     }
             */
            container: components["schemas"]["ContainerOptions"];
            /**
             * Secret Versions
             * @default {}
             */
            secret_versions: {
                [key: string]: string;
            };
            /**
             * Singleton
             * @default false
             */
            singleton: boolean;
            /**
             * Workload
             * @default container
             * @enum {string}
             */
            workload: "container" | "process" | "vm";
            /**
             * Task Files
             * @default false
             */
            task_files: boolean;
            /** Allocation */
            allocation: string | null;
            /**
             * @default {
             *       "cloud_init": ""
             *     }
             */
            vm: components["schemas"]["VmOptions"];
            /** Max Price */
            max_price: number | null;
            /**
             * Priority
             * @default 0
             */
            priority: number;
            /**
             * Preemptible
             * @default true
             */
            preemptible: boolean;
            /**
             * Is Claim
             * @default false
             */
            is_claim: boolean;
            /**
             * Project
             * @default default
             * @example vision
             */
            project: string;
            /** Image App */
            image_app: string | null;
        };
        /**
         * InstanceUsage
         * @description The current usage of an instance.
         *
         *     `uptime_s` counts from its last start and is null unless it runs. `restarts` counts the starts after its first
         *     that the node has observed; an instance that a deployment replaces starts again at 0.
         */
        InstanceUsage: {
            /** Name */
            name: string;
            /** Component */
            component: string;
            /** Replica */
            replica: number;
            /** Provider Id */
            provider_id: string;
            /**
             * State
             * @enum {string}
             */
            state: "pending" | "created" | "running" | "exited" | "lost" | "removed";
            /** Uptime S */
            uptime_s: number | null;
            /** Restarts */
            restarts: number;
            /** Cpu Limit Millis */
            cpu_limit_millis: number;
            /** Memory Limit Bytes */
            memory_limit_bytes: number | null;
            usage: components["schemas"]["Usage"];
        };
        /**
         * IrreversibleEffect
         * @description An effect that a rollback cannot undo.
         *
         *     `operation` is empty if the effect already exists. `description` is a phrase for the rollback report.
         */
        IrreversibleEffect: {
            /**
             * Operation
             * @default
             */
            operation: string;
            /** Component */
            component: string;
            /** Description */
            description: string;
        };
        /**
         * JobList
         * @description Scheduled jobs, ordered by application and name.
         */
        JobList: {
            /** Jobs */
            jobs: components["schemas"]["JobView"][];
        };
        /**
         * JobRun
         * @description The job that a task runs. Its command is stored separately, because not every reader of tasks may see it.
         *
         *     Attributes:
         *         name: The schedule's name; empty for a one-off command.
         *         due_at: The tick that it runs for; null if a user started it.
         *         revision: The revision whose image and variables it has.
         *         epoch: The application's epoch when its container was last prepared.
         *         shares_volumes_with: The instance whose volumes it mounts. It is stopped before that instance is.
         */
        JobRun: {
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Name
             * @default
             */
            name: string;
            /** Due At */
            due_at: string | null;
            /**
             * Revision
             * @default 0
             */
            revision: number;
            /**
             * Epoch
             * @default 0
             */
            epoch: number;
            /**
             * Shares Volumes With
             * @default
             */
            shares_volumes_with: string;
        };
        /**
         * JobSchedule
         * @description A command that a component runs on a schedule. `name` is unique in the application.
         *
         *     Attributes:
         *         cron: A cron expression with five fields, or a macro such as `@daily`.
         *         timezone: The IANA time zone in which `cron` applies.
         *         command: The argument vector. If it is empty, a component without replicas runs its own command.
         *         timeout_s: Limit on the duration of a run. Zero means none.
         */
        JobSchedule: {
            /**
             * Name
             * @example report
             */
            name: string;
            /**
             * Cron
             * @default
             * @example 0 3 * * *
             */
            cron: string;
            /**
             * Timezone
             * @default UTC
             * @example Europe/Berlin
             */
            timezone: string;
            /**
             * Command
             * @default []
             * @example [
             *       "python",
             *       "report.py"
             *     ]
             */
            command: string[];
            /**
             * Overlap
             * @default skip
             * @enum {string}
             */
            overlap: "skip" | "queue" | "replace" | "allow";
            /**
             * Timeout S
             * @default 3600
             */
            timeout_s: number;
        };
        /**
         * JobView
         * @description A scheduled job. `command` is empty for a caller without `app.configure`.
         *
         *     Attributes:
         *         status: `stopped` means that its application is.
         *         problem: Why the latest tick could not start a run.
         */
        JobView: {
            /**
             * Name
             * @example report
             */
            name: string;
            /**
             * Cron
             * @default
             * @example 0 3 * * *
             */
            cron: string;
            /**
             * Timezone
             * @default UTC
             * @example Europe/Berlin
             */
            timezone: string;
            /**
             * Command
             * @default []
             * @example [
             *       "python",
             *       "report.py"
             *     ]
             */
            command: string[];
            /**
             * Overlap
             * @default skip
             * @enum {string}
             */
            overlap: "skip" | "queue" | "replace" | "allow";
            /**
             * Timeout S
             * @default 3600
             */
            timeout_s: number;
            /**
             * App
             * @example shop
             */
            app: string;
            /** Project */
            project: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "paused" | "stopped";
            /** Next Due At */
            next_due_at: string | null;
            /** Problem */
            problem: string;
            last_run: components["schemas"]["Task"] | null;
        };
        /**
         * JoinBody
         * @description A join token, and the seconds to wait for a connection to a member.
         */
        JoinBody: {
            /**
             * Token
             * @example iarnet1.3q2-7w
             */
            token: string;
            /**
             * Timeout S
             * @default 15
             */
            timeout_s?: number;
        };
        /**
         * JoinTokenBody
         * @description How long a token is valid, for how many nodes, and whether they receive the key of the network's CA.
         */
        JoinTokenBody: {
            /**
             * Ttl S
             * @default 3600
             * @example 3600
             */
            ttl_s?: number;
            /**
             * Uses
             * @default 1
             */
            uses?: number;
            /**
             * Admin
             * @default false
             */
            admin?: boolean;
        };
        /**
         * JoinTokenInfo
         * @description A join token without its secret. `used_by` holds the names of the nodes that redeemed it.
         */
        JoinTokenInfo: {
            /** Id */
            id: string;
            /** Admin */
            admin: boolean;
            /** Uses */
            uses: number;
            /** Used By */
            used_by: string[];
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "used" | "expired";
        };
        /**
         * JoinTokenList
         * @description The join tokens that this node issued, until a week after their expiry.
         */
        JoinTokenList: {
            /** Tokens */
            tokens: components["schemas"]["JoinTokenInfo"][];
        };
        JsonValue: unknown;
        /**
         * KeptInstance
         * @description An instance that already matches the desired state or, unless `in_scope`, that the change leaves out.
         */
        KeptInstance: {
            /** Instance */
            instance: string;
            /** Component */
            component: string;
            /** Provider Id */
            provider_id: string;
            /**
             * Reason
             * @default unchanged
             */
            reason: string;
            /**
             * In Scope
             * @default true
             */
            in_scope: boolean;
        };
        /**
         * KeyRotationBody
         * @description With `revoke`, the access tokens of earlier keys stop working at once. Sessions continue with new ones.
         */
        KeyRotationBody: {
            /**
             * Revoke
             * @default false
             * @example false
             */
            revoke?: boolean;
        };
        /**
         * LatestDrain
         * @description A provider's running or most recent drain, if it has one.
         */
        LatestDrain: {
            drain: components["schemas"]["Drain"] | null;
        };
        /**
         * LeaseList
         * @description List of leases.
         */
        LeaseList: {
            /** Leases */
            leases: components["schemas"]["PeerLeaseStatus"][];
        };
        /**
         * LeaveBody
         * @description `force` confirms leaving although no other admin node is running.
         */
        LeaveBody: {
            /**
             * Force
             * @default false
             * @example false
             */
            force?: boolean;
        };
        /**
         * LogEntry
         * @description A log line with its component and instance.
         */
        LogEntry: {
            /** Component */
            component: string;
            /** Instance */
            instance: string;
            /** Time */
            time: string | null;
            /**
             * Stream
             * @example stdout
             */
            stream: string;
            /** Text */
            text: string;
        };
        /**
         * LogProblem
         * @description Error that prevented reading an instance's logs.
         */
        LogProblem: {
            /** Instance */
            instance: string;
            /** Code */
            code: string;
            /** Message */
            message: string;
        };
        /**
         * LoginBody
         * @description The credentials of a local user.
         */
        LoginBody: {
            /**
             * Username
             * @example ada
             */
            username: string;
            /**
             * Password
             * @example correct-horse-battery
             */
            password: string;
        };
        /**
         * MachineCapacity
         * @description One machine of a cluster. An instance must fit on a single machine.
         *
         *     Attributes:
         *         allocatable: What remains after the requests of other workloads. Storage is not tracked per machine.
         *         requested: The requests of this node's instances, by `{app}/{component}`.
         */
        MachineCapacity: {
            allocatable: components["schemas"]["Resources"];
            /**
             * Requested
             * @default {}
             */
            requested: {
                [key: string]: components["schemas"]["Resources"];
            };
        };
        /**
         * ManagedResourceList
         * @description Resources, ordered by name.
         */
        ManagedResourceList: {
            /** Resources */
            resources: components["schemas"]["ManagedResourceView"][];
        };
        /**
         * ManagedResourceView
         * @description A database, a store or capacity.
         *
         *     Attributes:
         *         id: Its name. One of the kind `template` runs as the component `server` of the application with this name.
         *         type: For the kind `external`, what the scheme of `url` stands for.
         *         config: The value of every setting of its type.
         *         message: Why it is not ready.
         *         url: The address of an external resource or a plugin's, without the password.
         *         provider_id: Where it runs, or holds capacity.
         *         allocation_id: For the kind `capacity`, the allocation that tasks and claims name to run in it.
         *         bound_apps: The applications that it is bound to.
         *         is_configured: Whether a node's configuration file declares it.
         */
        ManagedResourceView: {
            /**
             * Id
             * @example main
             */
            id: string;
            /**
             * Project
             * @example vision
             */
            project: string;
            /**
             * Type
             * @example postgres
             */
            type: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "template" | "external" | "capacity" | "plugin";
            /**
             * Config
             * @example {
             *       "memory": "1Gi",
             *       "version": "15"
             *     }
             */
            config: {
                [key: string]: boolean | number | string;
            };
            /**
             * Status
             * @enum {string}
             */
            status: "pending" | "deploying" | "restoring" | "ready" | "unhealthy" | "failed" | "stopped" | "deleting";
            /** Message */
            message: string;
            /** Url */
            url: string;
            /** Provider Id */
            provider_id: string;
            /** Allocation Id */
            allocation_id: string;
            /** Bound Apps */
            bound_apps: string[];
            /** Is Configured */
            is_configured: boolean;
            /** Created By */
            created_by: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
        };
        /**
         * MembershipProblem
         * @description Something that needs an operator. The fields are those of an error.
         */
        MembershipProblem: {
            /** Code */
            code: string;
            /** Message */
            message: string;
            /**
             * Where
             * @default
             */
            where: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * MembershipStatus
         * @description This node's identity and membership.
         *
         *     Attributes:
         *         role: `none` if the node is not a member of a network.
         *         network_id: The SHA-256 hash of the network's CA certificate, or empty.
         *         address: The peer address that other nodes dial; empty if the node only dials out.
         *         join_address: Where this admin node issues certificates, or empty.
         *         connected_peers: Names of the members to which a link is open.
         *         trust: Names and IDs of the members that may receive this node's secrets.
         *         revoked: IDs of the revoked nodes.
         *         revocation_version: Version of the revocation list. It grows with each revoked node.
         */
        MembershipStatus: {
            /**
             * Node Id
             * @example 3390acb1-13b4-8e72-a9b2-6d6bc56c3f9d
             */
            node_id: string;
            /** Name */
            name: string;
            /**
             * Role
             * @enum {string}
             */
            role: "none" | "member" | "admin";
            /**
             * Network Id
             * @default
             */
            network_id: string;
            /** Certificate Expires At */
            certificate_expires_at: string | null;
            /** Certificate Renews At */
            certificate_renews_at: string | null;
            /**
             * Address
             * @default
             */
            address: string;
            /**
             * Join Address
             * @default
             */
            join_address: string;
            /**
             * Connected Peers
             * @default []
             */
            connected_peers: string[];
            /** Allow Remote Access */
            allow_remote_access: boolean;
            /** Allow */
            allow: string[];
            /** Deny */
            deny: string[];
            /**
             * Trust
             * @default []
             */
            trust: string[];
            /**
             * Revoked
             * @default []
             */
            revoked: string[];
            /**
             * Revocation Version
             * @default 0
             */
            revocation_version: number;
            /**
             * Problems
             * @default []
             */
            problems: components["schemas"]["MembershipProblem"][];
        };
        /**
         * MemoryUsage
         * @description Memory usage. Caches that the kernel can reclaim count as available.
         */
        MemoryUsage: {
            /** Percent */
            percent: number;
            /** Total Bytes */
            total_bytes: number;
            /** Used Bytes */
            used_bytes: number;
            /** Available Bytes */
            available_bytes: number;
            /** Swap Used Bytes */
            swap_used_bytes: number;
        };
        /**
         * MergedLog
         * @description Merged log lines, oldest first. Lines of former instances fill each replica's log up to `tail` lines.
         */
        MergedLog: {
            /** Lines */
            lines: components["schemas"]["LogEntry"][];
            /**
             * Problems
             * @default []
             */
            problems: components["schemas"]["LogProblem"][];
        };
        /**
         * MissingPermission
         * @description Operations that a platform denies. `feature` is what is unavailable as a result; empty if they are required.
         */
        MissingPermission: {
            /**
             * Resource
             * @example deployments.apps
             */
            resource: string;
            /** Verbs */
            verbs: string[];
            /**
             * Scope
             * @example in namespace default
             */
            scope: string;
            /**
             * Feature
             * @default
             */
            feature: string;
        };
        /**
         * MissingPrerequisite
         * @description Something that a machine lacks, and how to provide it.
         */
        MissingPrerequisite: {
            /**
             * Need
             * @example Docker Engine
             */
            need: string;
            /** Fix */
            fix: string;
        };
        /**
         * Move
         * @description One run of `MoveComponents`.
         *
         *     Attributes:
         *         step: The step that is running, or at which the move ended.
         *         is_switched: The application's data is on the target. Until then, the source is the only writable copy.
         *         spare_copy: The provider with the copy that is not in use: the target until the switch, and then the source.
         *             It is empty before there is one, and once it is deleted.
         *         keeps_spare_copy: An instance has used that copy, so only a confirmation deletes it.
         *         placement_change: It is reverted if the move fails or is cancelled, unless the data stays on the target.
         *         size_bytes: The disk space that the volumes occupied when the move started.
         *         copied_bytes: The bytes transferred so far.
         *         checksum: What both copies had when the components were stopped.
         *         downtime_s: The time from stopping the components until they were healthy on the target.
         */
        Move: {
            /**
             * Id
             * @example 5d41402abc4b
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            plan: components["schemas"]["MovePlan"];
            /**
             * Actor
             * @default unknown
             */
            actor: string;
            /**
             * Run Id
             * @description The run of the workflow `change.APP`.
             */
            run_id: string;
            /**
             * Deployment Id
             * @default
             */
            deployment_id: string;
            /**
             * Status
             * @default running
             * @enum {string}
             */
            status: "running" | "awaiting-confirmation" | "completed" | "failed" | "cancelled";
            /**
             * Step
             * @default preparing
             * @enum {string}
             */
            step: "preparing" | "copying" | "stopping" | "synchronizing" | "verifying" | "starting";
            /**
             * Is Switched
             * @default false
             */
            is_switched: boolean;
            /**
             * Spare Copy
             * @default
             */
            spare_copy: string;
            /**
             * Keeps Spare Copy
             * @default false
             */
            keeps_spare_copy: boolean;
            placement_change: components["schemas"]["PlacementChange"] | null;
            /**
             * Size Bytes
             * @default 0
             */
            size_bytes: number;
            /**
             * Copied Bytes
             * @default 0
             */
            copied_bytes: number;
            checksum: components["schemas"]["VolumeChecksum"] | null;
            /** Downtime S */
            downtime_s: number | null;
            failure: components["schemas"]["DeploymentFailure"] | null;
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * MoveAccepted
         * @description A move that has started, and its run.
         */
        MoveAccepted: {
            move: components["schemas"]["Move"];
            run: components["schemas"]["RunAccepted"];
        };
        /**
         * MoveBody
         * @description The components to move, and the target. Components that share a volume with them move too.
         * @example {
         *       "app": "shop",
         *       "components": [
         *         "db"
         *       ],
         *       "to": "cluster"
         *     }
         */
        MoveBody: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Components */
            components: string[];
            /**
             * To
             * @description The ID of the target provider.
             */
            to: string;
        };
        /**
         * MoveList
         * @description List of moves, newest first.
         */
        MoveList: {
            /** Moves */
            moves: components["schemas"]["Move"][];
        };
        /**
         * MovePlan
         * @description The components and volumes of a move. Without `volumes`, the components are replaced as in any deployment.
         *
         *     Attributes:
         *         components: The requested components, and those that share volumes with them.
         *         source: The provider that has the volumes or, without any, one that runs the components.
         *         storage_bytes: The size of each volume on a cluster, or 0 for the provider's default.
         */
        MovePlan: {
            /**
             * Components
             * @example [
             *       "db"
             *     ]
             */
            components: string[];
            /**
             * Source
             * @example local-docker
             */
            source: string;
            /**
             * Target
             * @example cluster
             */
            target: string;
            /**
             * Volumes
             * @default []
             * @example [
             *       {
             *         "key": "db/data",
             *         "path": "/var/lib/data"
             *       }
             *     ]
             */
            volumes: components["schemas"]["HelperVolume"][];
            /**
             * Storage Bytes
             * @default 0
             */
            storage_bytes: number;
        };
        /**
         * MoveRequest
         * @description Input of `MoveComponents`. The components that share a volume with one of `components` move too.
         */
        MoveRequest: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Components */
            components: string[];
            /**
             * To
             * @description The ID of the target provider.
             */
            to: string;
        };
        /**
         * NetworkUsage
         * @description The traffic between the host and other machines, and that of each interface by name.
         */
        NetworkUsage: {
            /** Received Bytes Per S */
            received_bytes_per_s: number;
            /** Sent Bytes Per S */
            sent_bytes_per_s: number;
            /** Received Bytes */
            received_bytes: number;
            /** Sent Bytes */
            sent_bytes: number;
            /** Interfaces */
            interfaces: {
                [key: string]: components["schemas"]["Throughput"];
            };
        };
        /**
         * NewBackupTarget
         * @description A directory, or a bucket in S3-compatible storage.
         */
        NewBackupTarget: {
            /**
             * Name
             * @example offsite
             */
            name: string;
            /**
             * Location
             * @description An absolute path on the node, or `https://HOST/BUCKET[/PREFIX]`.
             */
            location: string;
            /**
             * Region
             * @default
             */
            region?: string;
            /**
             * Access Key Secret
             * @description The secret with the S3 access key ID.
             */
            access_key_secret?: string | null;
            /**
             * Secret Key Secret
             * @description The secret with the S3 secret key.
             */
            secret_key_secret?: string | null;
            /**
             * Key Secret
             * @description A secret to copy the repository's password from. By default, it is random.
             */
            key_secret?: string | null;
        };
        /**
         * NewSilence
         * @description A silence that begins now.
         */
        NewSilence: {
            /** Rule */
            rule?: string | null;
            /** App */
            app?: string | null;
            /** Component */
            component?: string | null;
            /**
             * Comment
             * @default
             */
            comment?: string;
            /** Duration S */
            duration_s: number;
        };
        /**
         * NodeHealth
         * @description Status of the node and of each dependency.
         */
        NodeHealth: {
            /**
             * Status
             * @enum {string}
             */
            status: "ok" | "degraded";
            /**
             * Checks
             * @example {
             *       "store": "ok",
             *       "temporal": "ok"
             *     }
             */
            checks: {
                [key: string]: "ok" | "unreachable";
            };
            /**
             * Failing Controllers
             * @description The background work that keeps failing.
             * @default []
             */
            failing_controllers: string[];
        };
        /**
         * NodeIdentity
         * @description Node identity. `owner` is the `iarnet.owner` label of its resources.
         *
         *     `id` is derived from the node's key, and is empty in a process that serves only the API. `temporal_ui` is the
         *     console's page that opens Temporal's web UI, and is empty unless the caller may use it.
         */
        NodeIdentity: {
            /** Id */
            id: string;
            /** Node */
            node: string;
            /** Region */
            region: string;
            /** Datacenter */
            datacenter: string;
            /** Owner */
            owner: string;
            /** Version */
            version: string;
            /** Namespace */
            namespace: string;
            /** Task Queue */
            task_queue: string;
            /** Temporal Ui */
            temporal_ui: string;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
        };
        /**
         * NodeInfo
         * @description The description that a node advertises.
         *
         *     `address` is the `host:port` of its peer service, or empty if it accepts no connections. `join_address` is the
         *     `host:port` at which an admin node issues certificates. A node without remote access advertises no providers.
         */
        NodeInfo: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /**
             * Address
             * @default
             */
            address: string;
            /**
             * Join Address
             * @default
             */
            join_address: string;
            /**
             * Region
             * @default default
             */
            region: string;
            /**
             * Datacenter
             * @default dc1
             */
            datacenter: string;
            /**
             * Mode
             * @default Slave
             * @enum {string}
             */
            mode: "Master" | "Slave";
            /**
             * Allow Remote Access
             * @default true
             */
            allow_remote_access: boolean;
            /**
             * Version
             * @default
             */
            version: string;
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            resources: components["schemas"]["Resources"];
            /**
             * @default {
             *       "cpu": 0,
             *       "available_memory_bytes": 0,
             *       "active_allocations": 0
             *     }
             */
            load: components["schemas"]["NodeLoad"];
            /**
             * Supported Models
             * @default []
             */
            supported_models: string[];
            /**
             * Providers
             * @default []
             */
            providers: components["schemas"]["AdvertisedProvider"][];
        };
        /**
         * NodeLoad
         * @description Current load of a node. The values are quantized, so that small variations cause no gossip.
         *
         *     `cpu` is the load average per core, capped at 1. `active_allocations` counts the leases on its providers.
         */
        NodeLoad: {
            /**
             * Cpu
             * @default 0
             */
            cpu: number;
            /**
             * Available Memory Bytes
             * @default 0
             */
            available_memory_bytes: number;
            /**
             * Active Allocations
             * @default 0
             */
            active_allocations: number;
        };
        /**
         * NodeLog
         * @description Entries of the node's log, oldest first.
         */
        NodeLog: {
            /** Entries */
            entries: components["schemas"]["NodeLogEntry"][];
        };
        /**
         * NodeLogEntry
         * @description An entry of the node's log. `id` increases, also across restarts. Values that are not text are JSON.
         */
        NodeLogEntry: {
            /** Id */
            id: number;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
            /**
             * Level
             * @enum {string}
             */
            level: "debug" | "info" | "warning" | "error";
            /** Logger */
            logger: string;
            /**
             * Message
             * @example ready
             */
            message: string;
            /** Fields */
            fields: {
                [key: string]: string;
            };
        };
        /**
         * OidcMethod
         * @description The OpenID Connect provider. `name` is the label of its button.
         */
        OidcMethod: {
            /**
             * Name
             * @example Example University
             */
            name: string;
        };
        /**
         * OidcStart
         * @description Open `authorization_url` in the browser, and keep `verifier` private until the browser returns.
         */
        OidcStart: {
            /**
             * Authorization Url
             * @example https://login.example.com/authorize?client_id=iarnet
             */
            authorization_url: string;
            /**
             * Verifier
             * @example dmVyaWZpZXI
             */
            verifier: string;
        };
        /**
         * OidcStartBody
         * @description The address to which the browser returns with the result, which is `code=CODE` or `error=MESSAGE`.
         *
         *     By default, it returns to `/ui/sign-in/callback`, with the result in the fragment. With `loopback_port`, it
         *     returns to `http://127.0.0.1:PORT/callback`, with the result in the query (RFC 8252, section 7.3).
         */
        OidcStartBody: {
            /**
             * Loopback Port
             * @example 49152
             */
            loopback_port?: number | null;
        };
        /**
         * OidcTokenBody
         * @description The one-time code that the browser returned with, and the verifier of the same sign-in.
         */
        OidcTokenBody: {
            /**
             * Code
             * @example Y29kZQ
             */
            code: string;
            /**
             * Verifier
             * @example dmVyaWZpZXI
             */
            verifier: string;
        };
        /**
         * Operation
         * @description One step of a plan. It runs once all operations in `after` have succeeded.
         *
         *     - `build` builds an image.
         *     - `pull` pulls or transfers `image`, or the one in `image_pin`, to a provider that lacks it.
         *     - `serve` makes the gateway listen on `serves` and route to the instances in `admits`, on a network sized for
         *       `network_size` instances.
         *     - `deploy` creates or adopts an instance and waits for the condition `until`. A job that `is_skipped` is only
         *       recorded as completed.
         *     - `ready` waits for an instance that is already deployed. Either withdraws the component's endpoints on the
         *       unreachable providers in `supersedes` when it admits the instance. With `port_discovery`, either first watches
         *       whether the instance opens a port.
         *     - `commit` is a barrier: everything new is deployed before it, and what it replaces is removed after it.
         *     - `remove` saves the files of an instance and removes it. With `hold`, its requests wait for the replacement.
         *     - `release` removes the app's network from a provider, along with the volumes in `volumes`.
         */
        Operation: {
            /** Id */
            id: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "build" | "pull" | "serve" | "deploy" | "ready" | "commit" | "remove" | "release";
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Queue
             * @default
             */
            queue: string;
            /**
             * Instance
             * @default
             */
            instance: string;
            spec: components["schemas"]["InstanceSpec"] | null;
            build: components["schemas"]["BuildRequest"] | null;
            /**
             * Image
             * @default
             */
            image: string;
            image_pin: components["schemas"]["ImagePin"] | null;
            /**
             * Until
             * @default healthy
             * @enum {string}
             */
            until: "started" | "healthy" | "completed";
            /**
             * Serves
             * @default []
             */
            serves: components["schemas"]["ServedPort"][];
            /**
             * Admits
             * @default []
             */
            admits: string[];
            /**
             * Supersedes
             * @default []
             */
            supersedes: string[];
            /**
             * Network Size
             * @default 0
             */
            network_size: number;
            /**
             * Hold
             * @default false
             */
            hold: boolean;
            /**
             * Is Skipped
             * @default false
             */
            is_skipped: boolean;
            /**
             * Volumes
             * @default []
             */
            volumes: string[];
            /** Port Discovery */
            port_discovery: ("brief" | "full") | null;
            files: components["schemas"]["FileHandling"] | null;
            /**
             * After
             * @default []
             */
            after: string[];
            /**
             * Reason
             * @default
             */
            reason: string;
        };
        /**
         * OperationSpan
         * @description The execution of an operation, including its retries.
         *
         *     `id` is the operation's ID in the plan of `attempt` or, with `rollback`, in the plan that reverts it.
         */
        OperationSpan: {
            /** Id */
            id: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "build" | "pull" | "serve" | "deploy" | "ready" | "commit" | "remove" | "release";
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Instance
             * @default
             */
            instance: string;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Attempt
             * @default 1
             */
            attempt: number;
            /**
             * Rollback
             * @default false
             */
            rollback: boolean;
            /**
             * State
             * @default running
             * @enum {string}
             */
            state: "running" | "succeeded" | "failed" | "cancelled";
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * OutlierDetection
         * @description Temporary ejection of failing instances from load balancing.
         *
         *     An instance that returns `after` consecutive 5xx responses receives no requests for `for_s` seconds. At most
         *     `percent` percent of the instances are ejected at a time, because the rest must carry the load.
         */
        OutlierDetection: {
            /**
             * After
             * @default 5
             */
            after: number;
            /**
             * For S
             * @default 30
             */
            for_s: number;
            /**
             * Percent
             * @default 50
             */
            percent: number;
        };
        /**
         * OverridesPatch
         * @description Overrides to merge; null removes a key. They take effect with the next deployment.
         */
        OverridesPatch: {
            /**
             * Values
             * @default {}
             */
            values?: {
                [key: string]: string | null;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets?: {
                [key: string]: string | null;
            };
        };
        /**
         * OwnerUsageRecord
         * @description An owner's record of one instance at constant hourly prices, clipped to the period.
         *
         *     Until it `is_final`, `end` is the time of the request for a `lent` record, and of the last fetch otherwise.
         */
        OwnerUsageRecord: {
            /** Project */
            project: string | null;
            /** Kind */
            kind: ("application" | "task" | "claim" | "allocation") | null;
            /** Workload */
            workload: string | null;
            /** Title */
            title: string | null;
            /** Provider Id */
            provider_id: string | null;
            /** Direction */
            direction: ("own" | "borrowed" | "lent") | null;
            /** Peer Id */
            peer_id: string | null;
            /** Peer Name */
            peer_name: string | null;
            /** Instance */
            instance: string;
            /**
             * Start
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            start: string;
            /**
             * End
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            end: string;
            /** Is Final */
            is_final: boolean;
            resources: components["schemas"]["Resources"];
            /** Core Price */
            core_price: number;
            /** Memory Price */
            memory_price: number;
            /** Gpu Price */
            gpu_price: number;
            usage: components["schemas"]["CostAmounts"];
        };
        /**
         * OwnerUsageRecordList
         * @description Owners' records, newest first. With `is_truncated`, the period has older ones.
         */
        OwnerUsageRecordList: {
            /** Records */
            records: components["schemas"]["OwnerUsageRecord"][];
            /** Is Truncated */
            is_truncated: boolean;
        };
        /**
         * PasswordBody
         * @description A password of at least 12 characters.
         */
        PasswordBody: {
            /**
             * Password
             * @example correct-horse-battery
             */
            password: string;
        };
        /**
         * PasswordChangeBody
         * @description The caller's current password, and one of at least 12 characters to replace it.
         */
        PasswordChangeBody: {
            /**
             * Current Password
             * @example correct-horse-battery
             */
            current_password: string;
            /**
             * New Password
             * @example staple-battery-horse
             */
            new_password: string;
        };
        /**
         * Peer
         * @description Another node, as this node sees it.
         *
         *     Attributes:
         *         verified: Whether a member of this node's network signed `info`. An unverified peer was seen through the
         *             plaintext exchange; nothing is ever scheduled on it.
         *         last_seen: When this node last had evidence that the peer was running.
         *         rtt_s: The last measured round-trip time, or None if none was measured.
         *         is_connected: Whether a link to the peer is open.
         *         problem: A conflict or a refusal that needs an operator, with the next step; otherwise empty.
         */
        Peer: {
            info: components["schemas"]["NodeInfo"];
            /**
             * Status
             * @enum {string}
             */
            status: "alive" | "suspect" | "dead" | "left" | "revoked";
            /**
             * Verified
             * @default true
             */
            verified: boolean;
            /**
             * Last Seen
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            last_seen: string;
            /** Rtt S */
            rtt_s: number | null;
            /**
             * Is Connected
             * @default false
             */
            is_connected: boolean;
            /**
             * Problem
             * @default
             */
            problem: string;
        };
        /**
         * PeerAddressBody
         * @description The `host:port` of another node's peer service.
         */
        PeerAddressBody: {
            /**
             * Address
             * @example rack-2:50051
             */
            address: string;
        };
        /**
         * PeerForgotten
         * @description The added `addresses` that were forgotten. A peer that is running stays listed, which `is_listed` reports.
         */
        PeerForgotten: {
            /**
             * Addresses
             * @example [
             *       "rack-2:50051"
             *     ]
             */
            addresses: string[];
            /** Is Listed */
            is_listed: boolean;
        };
        /**
         * PeerHealth
         * @description Result of probing a node now.
         *
         *     `status`, `active_allocations` and `load` are the last known values. If the node did not answer,
         *     `response_time_ms` is null and `problem` says why.
         */
        PeerHealth: {
            /** Id */
            id: string;
            /**
             * Name
             * @example rack-2
             */
            name: string;
            /**
             * Status
             * @enum {string}
             */
            status: "alive" | "suspect" | "dead" | "left" | "revoked";
            /** Reachable */
            reachable: boolean;
            /**
             * Response Time Ms
             * @example 1.4
             */
            response_time_ms: number | null;
            /** Active Allocations */
            active_allocations: number;
            load: components["schemas"]["NodeLoad"];
            /**
             * Problem
             * @default
             */
            problem: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * PeerLeaseStatus
         * @description A lease and what it holds.
         *
         *     Attributes:
         *         volumes: Their keys, or null if the provider is unavailable.
         *         expires_at: When an open lease ends unless its controller makes contact.
         */
        PeerLeaseStatus: {
            /**
             * Id
             * @example shop-5d41402abc4b2a76
             */
            id: string;
            scope: components["schemas"]["Scope"];
            /**
             * App
             * @example shop
             */
            app: string;
            /** Origin Name */
            origin_name: string;
            /** Controller Id */
            controller_id: string;
            /**
             * Epoch
             * @default 0
             */
            epoch: number;
            /**
             * State
             * @default reserved
             * @enum {string}
             */
            state: "reserved" | "active" | "released" | "expired" | "abandoned" | "evicted";
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /**
             * Renewed At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            renewed_at: string;
            /**
             * Is Cleaned Up
             * @default false
             */
            is_cleaned_up: boolean;
            /** Instances */
            instances: string[];
            resources: components["schemas"]["Resources"];
            /** Volumes */
            volumes: string[] | null;
            /** Expires At */
            expires_at: string | null;
        };
        /**
         * PeerList
         * @description The other nodes that this node knows. All text that describes a peer was written by that peer.
         *
         *     `added_addresses` are those that users added. `hint` says how unverified peers become members, if there are any.
         */
        PeerList: {
            /** Peers */
            peers: components["schemas"]["Peer"][];
            /** Added Addresses */
            added_addresses: string[];
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * PermissionView
         * @description A permission that a binding can add. With the scope `node`, only a binding in all projects can.
         */
        PermissionView: {
            /**
             * Name
             * @enum {string}
             */
            name: "app.add_capabilities" | "app.exec" | "peer.manage" | "provider.manage" | "task.run_process";
            /**
             * Scope
             * @enum {string}
             */
            scope: "project" | "node";
        };
        /**
         * Placement
         * @description The provider assignments of all components, and the policy that produced them.
         *
         *     `borrowed` lists the assigned providers that belong to peers, whose owners can still refuse the work.
         */
        Placement: {
            /**
             * Assignments
             * @default []
             */
            assignments: components["schemas"]["ProviderAssignment"][];
            /**
             * Policy
             * @default default
             */
            policy: string;
            /**
             * Borrowed
             * @default []
             */
            borrowed: string[];
        };
        /**
         * PlacementChange
         * @description The values that a move replaced in order to add its target to `placement.provider`.
         *
         *     Attributes:
         *         revision: The copy of `previous_revision` that allows the target.
         *         previous_overrides: The earlier value of each override that the move set, or null if there was none.
         */
        PlacementChange: {
            /** Revision */
            revision: number;
            /** Previous Revision */
            previous_revision: number;
            /** Previous Overrides */
            previous_overrides: {
                [key: string]: string | null;
            };
        };
        /**
         * PlacementConstraints
         * @description Restrictions and preferences for where a workload runs. An empty field restricts nothing.
         *
         *     A provider must be one of `providers`, be in one of `regions` and in the `pool`, and have all `labels`.
         *
         *     Attributes:
         *         group: Use only the providers of this group's members. Queued work also starts in the order of its leader.
         *         spread: Distribute the replicas, or the tasks of an array, evenly over failure domains. True means `node`.
         *         policy: Replaces the node's policy.
         *         max_price: The most that one instance may cost per hour. Without `policy`, the lowest quote wins.
         *         affinity: Prefer providers with these labels (`KEY=VALUE`), and nodes that run these workloads (the name or
         *             ID of a task, `APP` or `APP/COMPONENT`).
         *         anti_affinity: Never use providers with these labels, or nodes that run these workloads.
         *         data: Prefer providers that have these datasets, AI models or volumes (`APP/COMPONENT/VOLUME`).
         */
        PlacementConstraints: {
            /**
             * Providers
             * @default []
             */
            providers: string[];
            /**
             * Regions
             * @default []
             */
            regions: string[];
            /**
             * Labels
             * @default {}
             */
            labels: {
                [key: string]: string;
            };
            /** Pool */
            pool: string | null;
            /** Group */
            group: string | null;
            /**
             * Spread
             * @default false
             */
            spread: boolean | ("node" | "datacenter" | "region");
            /** Policy */
            policy: ("default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy") | null;
            /** Max Price */
            max_price: number | null;
            /**
             * Affinity
             * @default []
             */
            affinity: string[];
            /**
             * Anti Affinity
             * @default []
             */
            anti_affinity: string[];
            /**
             * Data
             * @default []
             */
            data: string[];
        };
        /**
         * PlacementList
         * @description Placement decisions, newest first.
         */
        PlacementList: {
            /** Placements */
            placements: components["schemas"]["PlacementRecord"][];
        };
        /**
         * PlacementRecord
         * @description The placement of one attempt of a task, claim or allocation, or of one component in a deployment.
         *
         *     Attributes:
         *         id: The ID of the task, claim or allocation, or the application's name.
         *         name: Its name, if it has one, or the component's.
         *         attempt: From 1; 0 for an application.
         *         deployment_id: Empty except for an application.
         *         provider_ids: Several only for a component whose replicas are apart.
         *         quote: The price per hour.
         *         devices: The devices that were granted to an attempt.
         */
        PlacementRecord: {
            /**
             * Policy
             * @default
             */
            policy: string;
            /**
             * Reason
             * @default
             */
            reason: string;
            /**
             * Scores
             * @default []
             */
            scores: components["schemas"]["ProviderScore"][];
            /**
             * Rejections
             * @default []
             */
            rejections: components["schemas"]["ProviderRejection"][];
            /**
             * Device Options
             * @default []
             */
            device_options: components["schemas"]["DeviceOption"][];
            /**
             * Victims
             * @default []
             */
            victims: string[];
            /**
             * Kind
             * @enum {string}
             */
            kind: "application" | "task" | "claim" | "allocation";
            /** Id */
            id: string;
            /**
             * Name
             * @default
             */
            name: string;
            /**
             * Attempt
             * @default 0
             */
            attempt: number;
            /**
             * Deployment Id
             * @default
             */
            deployment_id: string;
            /**
             * Decided At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            decided_at: string;
            /** Provider Ids */
            provider_ids: string[];
            /**
             * Quote
             * @default 0
             */
            quote: number;
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
        };
        /**
         * Plan
         * @description The operations of a change, as printed by `iarnet plan`.
         *
         *     `notes` are for the user to review first. `irreversible_effects` would remain after a rollback. Each entry of
         *     `batches` lists operations that run in a single activity. `commit` is the revision's Git commit. A preview also
         *     has the `warnings` of that commit's analysis. `entry_providers` names, for each published component, the provider
         *     whose host is its address. `image_pins` has the digest or ID of each component's prebuilt image, where known.
         */
        Plan: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Revision */
            revision: number;
            /**
             * Commit
             * @default
             */
            commit: string;
            /**
             * Previous Revision
             * @default 0
             */
            previous_revision: number;
            /**
             * Cause
             * @enum {string}
             */
            cause: "deploy" | "heal" | "scale" | "autoscale" | "migrate" | "rollback" | "retry" | "recover" | "stop" | "start" | "restart" | "delete" | "configure" | "rollout";
            /**
             * Operations
             * @default []
             */
            operations: components["schemas"]["Operation"][];
            /**
             * Kept
             * @default []
             */
            kept: components["schemas"]["KeptInstance"][];
            /**
             * @default {
             *       "assignments": [],
             *       "policy": "default",
             *       "borrowed": []
             *     }
             */
            placement: components["schemas"]["Placement"];
            /**
             * Entry Providers
             * @default {}
             */
            entry_providers: {
                [key: string]: string;
            };
            /**
             * Image Pins
             * @default {}
             */
            image_pins: {
                [key: string]: components["schemas"]["ImagePin"];
            };
            /**
             * Notes
             * @default []
             */
            notes: string[];
            /**
             * Warnings
             * @default []
             */
            warnings: components["schemas"]["AnalysisWarning"][];
            /**
             * Irreversible Effects
             * @default []
             */
            irreversible_effects: components["schemas"]["IrreversibleEffect"][];
            /**
             * Batches
             * @default []
             */
            batches: string[][];
        };
        /**
         * PolicyBody
         * @description The policy to use.
         */
        PolicyBody: {
            /**
             * Policy
             * @enum {string}
             */
            policy: "default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy";
        };
        /**
         * PolicyDescription
         * @description A placement policy, with the weight of each of its scorers.
         */
        PolicyDescription: {
            /**
             * Name
             * @enum {string}
             */
            name: "default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy";
            /** Description */
            description: string;
            /** Weights */
            weights: {
                [key: string]: number;
            };
        };
        /**
         * PoolBody
         * @description The members of a pool. `nodes` are names or IDs, and `providers` are IDs. At least one member is required.
         */
        PoolBody: {
            /**
             * Description
             * @default
             */
            description?: string;
            /**
             * Nodes
             * @default []
             */
            nodes?: string[];
            /**
             * Providers
             * @default []
             */
            providers?: string[];
        };
        /**
         * PoolList
         * @description List of pools.
         */
        PoolList: {
            /** Pools */
            pools: components["schemas"]["PoolStatus"][];
        };
        /**
         * PoolMember
         * @description A provider in a pool. It is not counted while it is inactive, or if another one stands for its machine.
         */
        PoolMember: {
            /** Provider Id */
            provider_id: string;
            /** Node */
            node: string;
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "unreachable" | "draining";
            /** Is Counted */
            is_counted: boolean;
            total_resources: components["schemas"]["Resources"];
            free_resources: components["schemas"]["Resources"];
        };
        /**
         * PoolNode
         * @description A node in a pool. `id` is empty for a node of this installation whose ID is not known.
         */
        PoolNode: {
            /** Id */
            id: string;
            /** Name */
            name: string;
        };
        /**
         * PoolStatus
         * @description A pool with its current providers and their summed capacity.
         *
         *     Attributes:
         *         missing: The nodes and providers of the pool that currently offer nothing to this node.
         *         total_resources: The sum over the counted members. A peer counts with the share that it offers.
         */
        PoolStatus: {
            /** Name */
            name: string;
            /**
             * Description
             * @default
             */
            description: string;
            /**
             * Nodes
             * @default []
             */
            nodes: components["schemas"]["PoolNode"][];
            /**
             * Providers
             * @default []
             */
            providers: string[];
            /** Actor */
            actor: string;
            /**
             * Updated At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            updated_at: string;
            /** Members */
            members: components["schemas"]["PoolMember"][];
            /** Missing */
            missing: string[];
            total_resources: components["schemas"]["Resources"];
            free_resources: components["schemas"]["Resources"];
        };
        /**
         * Port
         * @description A port that a component listens on.
         *
         *     `publish` exposes it outside the app's network. `auto` allocates a free host port and keeps it. `prefer` uses
         *     `host_port` if it is free and another port otherwise. `exact` uses `host_port` or fails. `host_ip` limits a
         *     published port to one address of the host.
         */
        Port: {
            /** Port */
            port: number;
            /**
             * Protocol
             * @default http
             * @enum {string}
             */
            protocol: "http" | "grpc" | "websocket" | "tcp" | "udp";
            /**
             * Publish
             * @default no
             * @enum {string}
             */
            publish: "no" | "auto" | "prefer" | "exact";
            /** Host Port */
            host_port: number | null;
            /** Host Ip */
            host_ip: string | null;
        };
        /**
         * PortBinding
         * @description A container port. `host_port` is set if it is published, and `host_ip` if only on one address.
         */
        PortBinding: {
            /** Port */
            port: number;
            /**
             * Protocol
             * @default tcp
             * @enum {string}
             */
            protocol: "tcp" | "udp";
            /** Host Port */
            host_port: number | null;
            /** Host Ip */
            host_ip: string | null;
        };
        /**
         * Preemption
         * @description The task, claim or allocation for which other work is stopped. `node` names the node that queued it.
         *
         *     Work that is stopped to enforce a quota has no `task_id`, and `overuse` says why.
         */
        Preemption: {
            /**
             * Task Id
             * @example 3f9a1c07be52
             */
            task_id: string;
            /**
             * Node
             * @example node2
             */
            node: string;
            /**
             * Priority
             * @example 10
             */
            priority: number;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
            /**
             * Overuse
             * @default
             */
            overuse: string;
        };
        /**
         * PreviewAccepted
         * @description A preview's application, and the run that deploys it.
         * @example {
         *       "app": "shop-br-search",
         *       "expires_at": "2026-12-27T18:00:00Z",
         *       "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "workflow_id": "change.shop"
         *     }
         */
        PreviewAccepted: {
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Url
             * @default
             */
            url: string;
            /** Follow */
            follow: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * PreviewPatch
         * @description The seconds from now until a preview is deleted.
         */
        PreviewPatch: {
            /**
             * Ttl S
             * @example 259200
             */
            ttl_s: number;
        };
        /**
         * PreviewPolicy
         * @description How an application's previews are created.
         *
         *     Attributes:
         *         pull_requests: Create a preview for each pull request that does not come from a fork.
         *         branches: Create a preview for each push to a branch that matches one of these patterns.
         *         domain: The parent domain of the previews' host names.
         *         certificate: How their TLS certificates are issued. With `none`, they are served over HTTP.
         *         ttl_s: Seconds from the last push until a preview is deleted with its data.
         *         limit: The most previews that exist at a time.
         *         inherit_from: The environment whose settings a preview inherits. Null selects the base application.
         *         inherit_secrets: The names of the secret variables and files that it inherits too.
         *         databases: What it gets in place of each resource that is bound to that environment: nothing, an empty
         *             resource of its own, or one with the data of the latest backup.
         */
        PreviewPolicy: {
            /**
             * Pull Requests
             * @default false
             */
            pull_requests: boolean;
            /**
             * Branches
             * @default []
             * @example [
             *       "feature/*"
             *     ]
             */
            branches: string[];
            /**
             * Domain
             * @default localhost
             * @example preview.example.org
             */
            domain: string;
            /**
             * Certificate
             * @default internal
             * @enum {string}
             */
            certificate: "internal" | "acme" | "none";
            /**
             * Ttl S
             * @default 259200
             * @example 259200
             */
            ttl_s: number;
            /**
             * Limit
             * @default 5
             */
            limit: number;
            /**
             * Inherit From
             * @example shop-staging
             */
            inherit_from: string | null;
            /**
             * Inherit Secrets
             * @default []
             * @example [
             *       "SENTRY_DSN"
             *     ]
             */
            inherit_secrets: string[];
            /**
             * Databases
             * @default none
             * @enum {string}
             */
            databases: "none" | "empty" | "backup";
        };
        /**
         * Project
         * @description A set of resources that roles and quotas apply to.
         */
        Project: {
            /**
             * Name
             * @example vision
             */
            name: string;
            /**
             * Description
             * @default
             */
            description: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
        };
        /**
         * ProjectList
         * @description List of projects, ordered by name.
         */
        ProjectList: {
            /** Projects */
            projects: components["schemas"]["Project"][];
        };
        /**
         * ProjectPatch
         * @description The new description of a project.
         */
        ProjectPatch: {
            /**
             * Description
             * @example The computer vision group
             */
            description: string;
        };
        /**
         * PromoteBody
         * @description The environment to promote from. `revision` defaults to the one that it runs.
         */
        PromoteBody: {
            /**
             * Source
             * @example shop-staging
             */
            source: string;
            /** Revision */
            revision?: number | null;
            /**
             * On Failure
             * @default auto
             * @enum {string}
             */
            on_failure?: "rollback" | "hold" | "auto";
            /**
             * Orphan Volumes
             * @description Confirm that data may be left behind.
             * @default false
             */
            orphan_volumes?: boolean;
        };
        /**
         * PromoteRolloutBody
         * @description Options of a promotion.
         * @example {
         *       "force": false
         *     }
         */
        PromoteRolloutBody: {
            /**
             * Force
             * @description Skip the steps that have not passed their analysis.
             * @default false
             */
            force?: boolean;
        };
        /**
         * Promotion
         * @description The revision of another environment whose commit and images are deployed.
         */
        Promotion: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Revision */
            revision: number;
        };
        /**
         * ProviderAdded
         * @description A registered provider and the result of its first health check.
         */
        ProviderAdded: {
            /**
             * Id
             * @example rack-2
             */
            id: string;
            health: components["schemas"]["ProviderHealth"];
        };
        /**
         * ProviderAssignment
         * @description The providers chosen for a component, with all scores and rejections.
         *
         *     `provider_id` runs the first replica. `replica_providers` has the provider of each replica, and is empty if they
         *     all run on `provider_id`. `quote` is the price of all its replicas per hour.
         */
        ProviderAssignment: {
            /**
             * Component
             * @example web
             */
            component: string;
            /** Provider Id */
            provider_id: string;
            /**
             * Replica Providers
             * @default []
             */
            replica_providers: string[];
            /**
             * Scores
             * @default []
             */
            scores: components["schemas"]["ProviderScore"][];
            /**
             * Rejections
             * @default []
             */
            rejections: components["schemas"]["ProviderRejection"][];
            /**
             * Reason
             * @default
             */
            reason: string;
            /**
             * Quote
             * @default 0
             */
            quote: number;
        };
        /**
         * ProviderAttributes
         * @description A provider's declared attributes. Nothing is measured, and all nodes must use the same currency.
         */
        ProviderAttributes: {
            /**
             * Weight
             * @description share of the work under the policy `weighted`
             * @default 1
             */
            weight: number;
            /**
             * Performance
             * @description speed, relative to other providers
             * @default 1
             */
            performance: number;
            /**
             * Core Watts
             * @description power that a busy core draws
             */
            core_watts: number | null;
            /**
             * Gpu Watts
             * @description power that a busy GPU draws
             */
            gpu_watts: number | null;
            /**
             * Latitude
             * @description degrees north
             */
            latitude: number | null;
            /**
             * Longitude
             * @description degrees east
             */
            longitude: number | null;
            /**
             * Core Price
             * @description price of a core for an hour
             * @default 0
             */
            core_price: number;
            /**
             * Memory Price
             * @description price of a GiB of memory for an hour
             * @default 0
             */
            memory_price: number;
            /**
             * Gpu Price
             * @description price of a GPU for an hour
             * @default 0
             */
            gpu_price: number;
            /**
             * Datasets
             * @description names of the data that is close to the provider, for `placement.data`
             * @default []
             */
            datasets: string[];
        };
        /**
         * ProviderCapabilities
         * @description The features that a provider supports. The protocols are those of `iarnet.providers.base`.
         *
         *     Attributes:
         *         workloads: The kinds of workload that it runs.
         *         disk_limit: How a task's disk limit is enforced: by the platform (`native`), by periodic calls of
         *             `DiskMeasurement` (`measured`), or not at all (`none`).
         *         task_files: It implements `TaskFiles`.
         *         written_files: It implements `WrittenFiles`.
         *         task_idle_timeout_s: How long it keeps what tasks share after the last one, if that is slow to create again.
         *         publish_ports: It implements `HostPorts`.
         *         image_store: It implements `ImageStore`.
         *         image_delivery: How the node's images reach it: by `transfer`, through a `registry`, or not at all (`none`)
         *             because it has no registry. Unless by transfer, it implements `RegistryImages`.
         *         app_networks: It implements `AppNetworks`.
         *         exec: It implements `Exec`.
         *         freezing: It implements `Freezing`.
         *         port_inspection: It implements `PortInspection`.
         *         port_forwarding: It implements `PortForwarding`.
         *         container_options: The fields of `ContainerOptions` that a component may set; null means all.
         *         gateway: A gateway serves its instances. Requires `app_networks` and `publish_ports`.
         *         native_services: It implements `NativeServices`: the platform's own services carry its traffic.
         *         tunnels: Its gateway exchanges traffic with those of other providers, so an application can span them.
         *         firewall: The kinds of firewall rule that it enforces. Without `native_services`, it then implements
         *             `NetworkLookup` and, for `deny-egress`, `EgressControl`.
         *         self_healing: The platform probes and restarts instances by itself; see `Instance.is_restarting`.
         *         builds: It belongs to a peer that builds images for other members; see `PeerBuilds`.
         *         host_port_range: The first and last host port that may be published, if a peer's owner sets them.
         *         lowest_port: The lowest port that the gateway may bind.
         */
        ProviderCapabilities: {
            /**
             * Workloads
             * @default [
             *       "container"
             *     ]
             */
            workloads: ("container" | "process" | "vm")[];
            /**
             * Disk Limit
             * @default none
             * @enum {string}
             */
            disk_limit: "none" | "measured" | "native";
            /**
             * Task Files
             * @default false
             */
            task_files: boolean;
            /**
             * Written Files
             * @default false
             */
            written_files: boolean;
            /**
             * Task Idle Timeout S
             * @default 0
             */
            task_idle_timeout_s: number;
            /**
             * Volumes
             * @default true
             */
            volumes: boolean;
            /**
             * Publish Ports
             * @default true
             */
            publish_ports: boolean;
            /**
             * Gpu
             * @default false
             */
            gpu: boolean;
            /**
             * Logs
             * @default true
             */
            logs: boolean;
            /**
             * Usage
             * @default true
             */
            usage: boolean;
            /**
             * Image Store
             * @default true
             */
            image_store: boolean;
            /**
             * Image Delivery
             * @default transfer
             * @enum {string}
             */
            image_delivery: "transfer" | "registry" | "none";
            /**
             * App Networks
             * @default true
             */
            app_networks: boolean;
            /**
             * Exec
             * @default true
             */
            exec: boolean;
            /**
             * Freezing
             * @default false
             */
            freezing: boolean;
            /**
             * Port Inspection
             * @default true
             */
            port_inspection: boolean;
            /**
             * Port Forwarding
             * @default false
             */
            port_forwarding: boolean;
            /** Container Options */
            container_options: string[] | null;
            /**
             * Gateway
             * @default false
             */
            gateway: boolean;
            /**
             * Native Services
             * @default false
             */
            native_services: boolean;
            /**
             * Tunnels
             * @default false
             */
            tunnels: boolean;
            /**
             * Firewall
             * @default []
             */
            firewall: ("allow-app" | "restrict-sources" | "deny-egress")[];
            /**
             * Self Healing
             * @default false
             */
            self_healing: boolean;
            /**
             * Builds
             * @default false
             */
            builds: boolean;
            /** Host Port Range */
            host_port_range: (number)[] | null;
            /**
             * Lowest Port
             * @default 1
             */
            lowest_port: number;
            /**
             * Fencing
             * @default node
             * @enum {string}
             */
            fencing: "strong" | "node" | "none";
        };
        /**
         * ProviderChanges
         * @description Changes to a registered provider. An omitted field is kept; `labels` and `attributes` replace all of theirs.
         *
         *     `credentials` replaces credentials that the provider already has, such as `token` or `ssh_key`. They are tested
         *     first, and never returned.
         */
        ProviderChanges: {
            /** Name */
            name?: string | null;
            /** Description */
            description?: string | null;
            /** Location */
            location?: string | null;
            /** Labels */
            labels?: {
                [key: string]: string;
            } | null;
            attributes?: components["schemas"]["ProviderAttributesInput"] | null;
            /**
             * Credentials
             * @default {}
             */
            credentials?: {
                [key: string]: string;
            };
        };
        /**
         * ProviderDriftReport
         * @description The drift found on one provider. `problem` is set if the provider could not be inspected.
         */
        ProviderDriftReport: {
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /**
             * Findings
             * @default []
             */
            findings: components["schemas"]["DriftFinding"][];
            /**
             * Problem
             * @default
             */
            problem: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * ProviderHealth
         * @description Result of a provider's connectivity check. `problem` and `hint` are set if it is unreachable.
         *
         *     Permissions and prerequisites are checked only when a provider is added or tested.
         */
        ProviderHealth: {
            /** Reachable */
            reachable: boolean;
            /**
             * Latency S
             * @default 0
             */
            latency_s: number;
            /**
             * Version
             * @default
             * @example 27.3.1
             */
            version: string;
            /**
             * Problem
             * @default
             */
            problem: string;
            /**
             * Hint
             * @default
             */
            hint: string;
            /**
             * Missing Permissions
             * @default []
             */
            missing_permissions: components["schemas"]["MissingPermission"][];
            /**
             * Missing Prerequisites
             * @default []
             */
            missing_prerequisites: components["schemas"]["MissingPrerequisite"][];
        };
        /**
         * ProviderInfo
         * @description Identity of a provider.
         *
         *     Attributes:
         *         home: The node that is connected to it; its activities run on that node's task queue.
         *         machine: Names the host of a provider that shares it with others. Their capacity exists only once.
         *         node_id: For a peer's provider, the ID of that peer. Empty otherwise.
         *         remote_id: For a peer's provider, its ID on that peer. Empty otherwise.
         *         region: The region of the node that owns it, if one is configured.
         *         datacenter: The datacenter of that node.
         *         attributes: What its owner declares for the placement policies.
         *         trusted_with_secrets: Whether instances that use secrets may run on it.
         *         peer_limit: For a peer's provider, the most that its owner lets this node reserve while it is idle.
         *         peer_device_limits: For a peer's provider, how many devices of each kind but `gpu` its owner lends this node.
         *         is_cordoned_by_owner: For a peer's provider, whether its owner has cordoned it.
         *         supported_models: The AI models that its node can serve, from `agent.supported_models`.
         */
        ProviderInfo: {
            /** Id */
            id: string;
            /** Name */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "docker" | "kubernetes" | "process" | "qemu" | "vm" | "peer" | "memory";
            /**
             * Origin
             * @default internal
             * @enum {string}
             */
            origin: "internal" | "external" | "discovered";
            /**
             * Host
             * @default localhost
             */
            host: string;
            /**
             * Port
             * @default 0
             */
            port: number;
            /**
             * Home
             * @default
             */
            home: string;
            /**
             * Machine
             * @default
             */
            machine: string;
            /**
             * Node Id
             * @default
             */
            node_id: string;
            /**
             * Remote Id
             * @default
             */
            remote_id: string;
            /**
             * Region
             * @default
             */
            region: string;
            /**
             * Datacenter
             * @default
             */
            datacenter: string;
            /**
             * @default {
             *       "weight": 1,
             *       "performance": 1,
             *       "core_price": 0,
             *       "memory_price": 0,
             *       "gpu_price": 0,
             *       "datasets": []
             *     }
             */
            attributes: components["schemas"]["ProviderAttributes"];
            /**
             * Trusted With Secrets
             * @default true
             */
            trusted_with_secrets: boolean;
            peer_limit: components["schemas"]["Resources"] | null;
            /**
             * Peer Device Limits
             * @default {}
             */
            peer_device_limits: {
                [key: string]: number;
            };
            /**
             * Is Cordoned By Owner
             * @default false
             */
            is_cordoned_by_owner: boolean;
            /**
             * Supported Models
             * @default []
             */
            supported_models: string[];
            /**
             * Architecture
             * @default amd64
             */
            architecture: string;
            /**
             * Labels
             * @default {}
             */
            labels: {
                [key: string]: string;
            };
            /**
             * @default {
             *       "workloads": [
             *         "container"
             *       ],
             *       "disk_limit": "none",
             *       "task_files": false,
             *       "written_files": false,
             *       "task_idle_timeout_s": 0,
             *       "volumes": true,
             *       "publish_ports": true,
             *       "gpu": false,
             *       "logs": true,
             *       "usage": true,
             *       "image_store": true,
             *       "image_delivery": "transfer",
             *       "app_networks": true,
             *       "exec": true,
             *       "freezing": false,
             *       "port_inspection": true,
             *       "port_forwarding": false,
             *       "gateway": false,
             *       "native_services": false,
             *       "tunnels": false,
             *       "firewall": [],
             *       "self_healing": false,
             *       "builds": false,
             *       "lowest_port": 1,
             *       "fencing": "node"
             *     }
             */
            capabilities: components["schemas"]["ProviderCapabilities"];
        };
        /**
         * ProviderLimits
         * @description The most that all applications together may reserve on a provider, in the units of `Resources`.
         *
         *     Null means no limit.
         */
        ProviderLimits: {
            /**
             * Cpu Millis
             * @example 4000
             */
            cpu_millis: number | null;
            /**
             * Memory Bytes
             * @example 8589934592
             */
            memory_bytes: number | null;
            /** Storage Bytes */
            storage_bytes: number | null;
            /** Gpu Millis */
            gpu_millis: number | null;
        };
        /**
         * ProviderList
         * @description The state of all `providers`, the `registrations` that users added, and the providers `discovered` on peers.
         */
        ProviderList: {
            /** Providers */
            providers: components["schemas"]["ProviderState"][];
            /** Registrations */
            registrations: components["schemas"]["ProviderRegistration"][];
            /** Discovered */
            discovered: components["schemas"]["DiscoveredProvider"][];
        };
        /**
         * ProviderRegistration
         * @description Connection details of a provider. It is stored with the names of secrets, never with their values.
         *
         *     For Docker, use `tcp://host:2376` with `config.ca_cert`, `config.client_cert` and the secret `client_key`, or
         *     `ssh://user@host` with the secret `ssh_key`, which is also the way to a machine of the type `vm`. For Kubernetes,
         *     use the secret `kubeconfig`, or `https://host:6443` with the secret `token`, or `config.in_cluster`. A credential
         *     that is submitted in `config` is moved to a secret.
         */
        ProviderRegistration: {
            /**
             * Id
             * @example rack-2
             */
            id: string;
            /** Name */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "docker" | "kubernetes" | "process" | "qemu" | "vm" | "peer" | "memory";
            /**
             * Url
             * @default
             * @example ssh://me@rack-2
             */
            url: string;
            /**
             * Description
             * @default
             */
            description: string;
            /**
             * Location
             * @default
             */
            location: string;
            /**
             * Origin
             * @default external
             * @enum {string}
             */
            origin: "internal" | "external" | "discovered";
            /**
             * Config
             * @default {}
             */
            config: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets: {
                [key: string]: string;
            };
            /**
             * Labels
             * @default {}
             */
            labels: {
                [key: string]: string;
            };
            /**
             * @default {
             *       "weight": 1,
             *       "performance": 1,
             *       "core_price": 0,
             *       "memory_price": 0,
             *       "gpu_price": 0,
             *       "datasets": []
             *     }
             */
            attributes: components["schemas"]["ProviderAttributes"];
            limits: components["schemas"]["ProviderLimits"] | null;
        };
        /**
         * ProviderRejection
         * @description Why a filter excluded a provider.
         */
        ProviderRejection: {
            /** Provider Id */
            provider_id: string;
            /** Filter */
            filter: string;
            /** Reason */
            reason: string;
        };
        /**
         * ProviderScore
         * @description A provider's score. `total` is the sum of `parts`, which maps each scorer to its weighted value.
         *
         *     Values range from 0 to 1 before weighting. `quote` is the provider's price per hour for all that was ranked.
         */
        ProviderScore: {
            /** Provider Id */
            provider_id: string;
            /** Total */
            total: number;
            /** Parts */
            parts: {
                [key: string]: number;
            };
            /**
             * Quote
             * @default 0
             */
            quote: number;
        };
        /**
         * ProviderState
         * @description The last observed state of a provider, which is the input to placement.
         *
         *     `capacity` is the share that applications may use, after `limits` and the system reserve. `reserved` is the sum of
         *     the leases, and `managed_usage` the measured usage of the instances that IARNet manages, on all providers with its
         *     `ledger_key`. With `is_advertised`, the state comes from gossip: the provider is a peer's, this node has nothing
         *     on it, and nothing monitors it. `pools` names the pools that contain it. `granted` lists the devices that its
         *     own leases hold.
         *
         *     `peer_usage` is set only while the queue plans a peer's provider by its limit. It is the part of that limit that
         *     others were last reported to use.
         */
        ProviderState: {
            info: components["schemas"]["ProviderInfo"];
            /**
             * Status
             * @enum {string}
             */
            status: "active" | "unreachable" | "draining";
            capacity: components["schemas"]["Capacity"];
            /** @default {} */
            limits: components["schemas"]["ProviderLimits"];
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            reserved: components["schemas"]["Resources"];
            /**
             * Granted
             * @default []
             */
            granted: components["schemas"]["DeviceGrant"][];
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            managed_usage: components["schemas"]["Resources"];
            /**
             * @default {
             *       "cpu_millis": 0,
             *       "memory_bytes": 0,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0
             *     }
             */
            peer_usage: components["schemas"]["Resources"];
            health: components["schemas"]["ProviderHealth"];
            /**
             * Seen At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            seen_at: string;
            /**
             * Is Advertised
             * @default false
             */
            is_advertised: boolean;
            /**
             * Is Cordoned
             * @description This node or its owner keeps new work off it.
             * @default false
             */
            is_cordoned: boolean;
            /**
             * Pools
             * @default []
             */
            pools: string[];
            /**
             * Groups
             * @description The groups of this node that its owner is in.
             * @default []
             */
            groups: string[];
        };
        /**
         * ProviderUsage
         * @description The current usage of a provider. `measured_at` is null if there is no recent measurement.
         *
         *     `machine` includes other workloads, and is not measured for a cluster or a peer. `applications` is the part that
         *     this node's instances use.
         */
        ProviderUsage: {
            /**
             * Provider Id
             * @example local
             */
            provider_id: string;
            /** Measured At */
            measured_at: string | null;
            /** @default {} */
            machine: components["schemas"]["Usage"];
            /** @default {} */
            applications: components["schemas"]["Usage"];
        };
        /**
         * PruneBody
         * @description With `dry_run`, nothing is removed.
         */
        PruneBody: {
            /**
             * Dry Run
             * @default false
             * @example true
             */
            dry_run?: boolean;
        };
        /**
         * PruneProblem
         * @description Why a provider or an application was not pruned.
         */
        PruneProblem: {
            /**
             * Code
             * @example ProviderUnavailable
             */
            code: string;
            /**
             * Where
             * @example rack-2
             */
            where: string;
            /**
             * Message
             * @example The provider is unreachable.
             */
            message: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * PruneReport
         * @description The objects that a node has removed or, in a dry run, would remove.
         *
         *     `items` is cut off after 2,000 entries, and `omitted` counts the rest. `busy_apps` were skipped because they are
         *     being changed.
         */
        PruneReport: {
            /**
             * Node
             * @example node-1
             */
            node: string;
            /**
             * Items
             * @default []
             */
            items: components["schemas"]["PrunedItem"][];
            /**
             * Omitted
             * @default 0
             */
            omitted: number;
            /**
             * Busy Apps
             * @default []
             */
            busy_apps: string[];
            /**
             * Problems
             * @default []
             */
            problems: components["schemas"]["PruneProblem"][];
        };
        /**
         * PruneResult
         * @description One report for each node that has providers.
         */
        PruneResult: {
            /** Dry Run */
            dry_run: boolean;
            /** Nodes */
            nodes: components["schemas"]["PruneReport"][];
        };
        /**
         * PrunedItem
         * @description One image, or `count` objects of another kind. An image's size includes the layers that it shares.
         */
        PrunedItem: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "image" | "build-cache" | "commit" | "revision" | "deployment" | "import" | "event" | "saved-files";
            /**
             * Provider Id
             * @default
             * @example local-docker
             */
            provider_id: string;
            /**
             * App
             * @default
             * @example shop
             */
            app: string;
            /**
             * Name
             * @default
             * @example iarnet/shop:c3feb16e37a45147
             */
            name: string;
            /**
             * Count
             * @default 1
             */
            count: number;
            /** Size Bytes */
            size_bytes: number | null;
        };
        /**
         * PullRequestEvent
         * @description A pull request (in GitLab, a merge request) was opened or reopened, updated, or closed or merged.
         *
         *     Attributes:
         *         branch: The source branch. It is in the application's repository unless `is_fork` is set.
         *         base_branch: The target branch.
         *         is_fork: The source repository is another one than the target, or is unknown.
         *         updated_at: When the host last changed the pull request. It orders the events of one pull request.
         */
        PullRequestEvent: {
            /**
             * Kind
             * @default pull_request
             * @constant
             */
            kind: "pull_request";
            /**
             * Action
             * @enum {string}
             */
            action: "opened" | "updated" | "closed";
            /** Number */
            number: number;
            /**
             * Branch
             * @example main
             */
            branch: string;
            /**
             * Base Branch
             * @example main
             */
            base_branch: string;
            /** Is Fork */
            is_fork: boolean;
            /**
             * Updated At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            updated_at: string;
        };
        /**
         * PushBody
         * @description The settings of deploy on push. `rotate_secret` replaces the webhook's secret.
         */
        PushBody: {
            /**
             * Webhook
             * @default true
             */
            webhook?: boolean;
            /** Poll Interval S */
            poll_interval_s?: number | null;
            /**
             * Rotate Secret
             * @default false
             */
            rotate_secret?: boolean;
        };
        /**
         * PushEvent
         * @description A branch or tag was created, moved or deleted. `ref` is its full name, such as `refs/heads/main`.
         *
         *     The event may be late or replayed, so it names no commit: only the repository says where the ref points now.
         */
        PushEvent: {
            /**
             * Kind
             * @default push
             * @constant
             */
            kind: "push";
            /**
             * Ref
             * @example main
             */
            ref: string;
            /**
             * Is Deleted
             * @default false
             */
            is_deleted: boolean;
        };
        /**
         * PushView
         * @description An application's settings for deploy on push.
         *
         *     `ref` is the branch or tag that it follows; empty means the default branch. `webhook_path` is null without a
         *     webhook, and `poll_interval_s` without polling. `secret` is returned only by the request that generates it.
         *     After a restore from a backup, the settings are there but not `enabled`.
         */
        PushView: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Enabled */
            enabled: boolean;
            /**
             * Ref
             * @example main
             */
            ref: string;
            /**
             * Webhook Path
             * @example /api/v1/webhooks?app=shop
             */
            webhook_path: string | null;
            /**
             * Poll Interval S
             * @example 60
             */
            poll_interval_s: number | null;
            /** Secret */
            secret: string | null;
        };
        /**
         * QueueEntry
         * @description A task, claim or allocation in the queue.
         */
        QueueEntry: {
            /** Id */
            id: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "task" | "claim" | "allocation";
            /**
             * Name
             * @default
             */
            name: string;
            /** Priority */
            priority: number;
            resources: components["schemas"]["Resources"];
        };
        /**
         * Quota
         * @description The most that all workloads of a project may use together. Null means no limit.
         *
         *     Attributes:
         *         cpu_millis: Thousandths of a core. A replica of an application counts at least the one core that it can use.
         *         gpu_millis: Thousandths of a GPU. A share counts as a whole GPU, because nothing holds a workload to it.
         *         bandwidth_bps: Bits per second in each direction.
         *         workloads: Replicas of applications, and active tasks, claims and allocations.
         *         monthly_spend: The cost per calendar month (UTC), in the currency of the providers' prices.
         *         max_priority: The highest priority that its work has against that of other projects.
         *         grace_period_s: How long it may exceed a limit before work is stopped.
         */
        Quota: {
            /**
             * Cpu Millis
             * @example 8000
             */
            cpu_millis: number | null;
            /**
             * Memory Bytes
             * @example 17179869184
             */
            memory_bytes: number | null;
            /** Gpu Millis */
            gpu_millis: number | null;
            /** Storage Bytes */
            storage_bytes: number | null;
            /** Bandwidth Bps */
            bandwidth_bps: number | null;
            /** Workloads */
            workloads: number | null;
            /** Monthly Spend */
            monthly_spend: number | null;
            /**
             * Max Priority
             * @default 0
             */
            max_priority: number;
            /**
             * Grace Period S
             * @default 60
             */
            grace_period_s: number;
        };
        /**
         * QuotaAmounts
         * @description The amounts that count against the limits of a `Quota`, in the same units.
         */
        QuotaAmounts: {
            /**
             * Cpu Millis
             * @default 0
             */
            cpu_millis: number;
            /**
             * Memory Bytes
             * @default 0
             */
            memory_bytes: number;
            /**
             * Gpu Millis
             * @default 0
             */
            gpu_millis: number;
            /**
             * Storage Bytes
             * @default 0
             */
            storage_bytes: number;
            /**
             * Bandwidth Bps
             * @default 0
             */
            bandwidth_bps: number;
            /**
             * Workloads
             * @default 0
             */
            workloads: number;
        };
        /**
         * QuotaList
         * @description The quota and use of each project, ordered by project.
         */
        QuotaList: {
            /** Quotas */
            quotas: components["schemas"]["QuotaStatus"][];
        };
        /**
         * QuotaStatus
         * @description A project's quota and its use.
         *
         *     Attributes:
         *         spend: The cost of the current calendar month (UTC) so far.
         *         exceeded: The limits that the use is above, and `monthly_spend` once that is used up.
         *         exceeded_since: When work to stop was first found. It is stopped after the grace period.
         *         undeclared: Applications and tasks that started before a limit was set, and request no amount for it.
         */
        QuotaStatus: {
            /**
             * Project
             * @example vision
             */
            project: string;
            quota: components["schemas"]["Quota"];
            used: components["schemas"]["QuotaAmounts"];
            /** Spend */
            spend: number;
            /**
             * Exceeded
             * @default []
             */
            exceeded: (("cpu_millis" | "memory_bytes" | "gpu_millis" | "storage_bytes" | "bandwidth_bps" | "workloads") | "monthly_spend")[];
            /** Exceeded Since */
            exceeded_since: string | null;
            /**
             * Undeclared
             * @default []
             */
            undeclared: string[];
        };
        /**
         * ReceiverList
         * @description Receivers, ordered by name and project.
         */
        ReceiverList: {
            /** Receivers */
            receivers: components["schemas"]["ReceiverView"][];
        };
        /**
         * ReceiverSettings
         * @description A receiver's URL, and the lowest severity that it is notified of.
         */
        ReceiverSettings: {
            /**
             * Url
             * @description An Apprise URL, or `alertmanager://HOST:PORT`.
             */
            url: string;
            /**
             * Min Severity
             * @default warning
             * @enum {string}
             */
            min_severity?: "info" | "warning" | "critical";
        };
        /**
         * ReceiverView
         * @description A receiver and the state of its deliveries. With a null `project`, it gets the alerts of all projects.
         *
         *     Attributes:
         *         state: A `failing` receiver is tried again at `retry_at`. A `suspended` one has used up its retries, and is
         *             tried again with the next notification.
         *         queued: The number of notifications that wait for it.
         */
        ReceiverView: {
            /**
             * Failures
             * @default 0
             */
            failures: number;
            /**
             * Error
             * @default
             */
            error: string;
            /** Attempted At */
            attempted_at: string | null;
            /** Delivered At */
            delivered_at: string | null;
            /** Refreshed At */
            refreshed_at: string | null;
            /**
             * Name
             * @example team-chat
             */
            name: string;
            /** Project */
            project: string | null;
            /**
             * Scheme
             * @example slack
             */
            scheme: string;
            /**
             * Min Severity
             * @enum {string}
             */
            min_severity: "info" | "warning" | "critical";
            /**
             * State
             * @enum {string}
             */
            state: "untested" | "ok" | "failing" | "suspended";
            /** Queued */
            queued: number;
            /** Retry At */
            retry_at: string | null;
        };
        /**
         * RecentTraffic
         * @description Traffic rates and latencies over the last `over_s` seconds. Latencies are null without responses.
         *
         *     A TCP connection counts as one request and has no latency. `error_share` ranges from 0 to 1.
         */
        RecentTraffic: {
            /** Over S */
            over_s: number;
            /** Requests Per S */
            requests_per_s: number;
            /** Error Share */
            error_share: number | null;
            /**
             * Received Bytes Per S
             * @default 0
             */
            received_bytes_per_s: number;
            /**
             * Sent Bytes Per S
             * @default 0
             */
            sent_bytes_per_s: number;
            /** Mean S */
            mean_s: number | null;
            /** P50 S */
            p50_s: number | null;
            /** P95 S */
            p95_s: number | null;
            /** P99 S */
            p99_s: number | null;
        };
        /**
         * ReconcileBody
         * @description Reconciliation request.
         *
         *     An empty `provider_id` selects all providers. `remove_volumes` also removes the volumes of deleted applications.
         */
        ReconcileBody: {
            /**
             * Provider Id
             * @default
             * @example rack-2
             */
            provider_id?: string;
            /**
             * Remove Volumes
             * @default false
             */
            remove_volumes?: boolean;
        };
        /**
         * ReconciliationView
         * @description One drift report per provider.
         */
        ReconciliationView: {
            /** Providers */
            providers: components["schemas"]["ProviderDriftReport"][];
        };
        /**
         * RefreshTokenBody
         * @description The newest refresh token of a session.
         */
        RefreshTokenBody: {
            /**
             * Refresh Token
             * @example iarnet_refresh_0123456789abcdef_c2VjcmV0
             */
            refresh_token: string;
        };
        /**
         * RefsBody
         * @description Repository whose refs to list. `credential` names a stored secret.
         */
        RefsBody: {
            /**
             * Url
             * @example https://github.com/user/shop.git
             */
            url: string;
            /**
             * Credential
             * @example credentials/github
             */
            credential?: string | null;
        };
        /**
         * RegisterServiceBody
         * @description An external service and its name.
         */
        RegisterServiceBody: {
            /**
             * Type
             * @default http
             * @example ai-model
             */
            type?: string;
            /**
             * Endpoints
             * @example [
             *       "https://billing.example.com"
             *     ]
             */
            endpoints: string[];
            /**
             * Health Check
             * @example /health
             */
            health_check?: string | null;
            /**
             * Health Interval S
             * @default 5
             */
            health_interval_s?: number;
            /**
             * Timeout S
             * @default 30
             */
            timeout_s?: number;
            /**
             * @default {
             *       "max_requests": 1024,
             *       "failures": 5,
             *       "open_s": 10
             *     }
             */
            circuit_breaker?: components["schemas"]["CircuitBreakerInput"];
            /**
             * Dependencies
             * @default []
             */
            dependencies?: string[];
            /** @default {} */
            resources?: components["schemas"]["DeclaredResourcesInput"];
            /** Ttl S */
            ttl_s?: number | null;
            /**
             * Name
             * @example billing
             */
            name: string;
        };
        /**
         * RegistryList
         * @description The registries for which credentials are stored.
         */
        RegistryList: {
            /** Registries */
            registries: components["schemas"]["RegistryLogin"][];
        };
        /**
         * RegistryLogin
         * @description A registry for which a credential is stored.
         */
        RegistryLogin: {
            /**
             * Registry
             * @example registry.example.com:5000
             */
            registry: string;
            /**
             * Username
             * @example ada
             */
            username: string;
        };
        /**
         * RegistryLoginBody
         * @description A credential. `password` may be an access token. Unless `verify` is false, the registry must accept it.
         */
        RegistryLoginBody: {
            /**
             * Username
             * @example ada
             */
            username: string;
            /**
             * Password
             * @example correct-horse-battery
             */
            password: string;
            /**
             * Verify
             * @default true
             */
            verify?: boolean;
        };
        /**
         * RemoteAccessBody
         * @description Whether other nodes may use this node's providers.
         */
        RemoteAccessBody: {
            /**
             * Allow Remote Access
             * @example true
             */
            allow_remote_access: boolean;
        };
        /**
         * RemoteRefs
         * @description The branches and tags of a remote repository, sorted by name. `default_branch` is empty if it has none.
         */
        RemoteRefs: {
            /**
             * Default Branch
             * @example main
             */
            default_branch: string;
            /**
             * Branches
             * @example [
             *       "develop",
             *       "main"
             *     ]
             */
            branches: string[];
            /**
             * Tags
             * @example [
             *       "v1.0.0"
             *     ]
             */
            tags: string[];
        };
        /**
         * RenderTaskTemplateBody
         * @description The values of a template's parameters.
         */
        RenderTaskTemplateBody: {
            /**
             * Parameters
             * @default {}
             */
            parameters?: {
                [key: string]: string;
            };
        };
        /**
         * RenewAllocationBody
         * @description The time from now until the new expiry. Null repeats the request's `duration_secs`.
         */
        RenewAllocationBody: {
            /** Duration Secs */
            duration_secs?: number | null;
        };
        /**
         * ReplayBody
         * @description Run to replay. `run_id` defaults to the latest run.
         */
        ReplayBody: {
            /**
             * Workflow Id
             * @example change.shop
             */
            workflow_id: string;
            /** Run Id */
            run_id?: string | null;
        };
        /**
         * ReplayReport
         * @description Result of replaying a workflow history against the current code. `difference` describes any mismatch.
         */
        ReplayReport: {
            /**
             * Workflow Id
             * @example change.shop
             */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /** Same */
            same: boolean;
            /**
             * Difference
             * @default
             */
            difference: string;
        };
        /**
         * ResolvedInput
         * @description The file set that is staged at the path `name`.
         */
        ResolvedInput: {
            /**
             * Name
             * @default
             */
            name: string;
            /** File Set */
            file_set: string;
        };
        /**
         * ResourceAccepted
         * @description A resource, and the run that deploys or deletes it. Without a run, the request has been carried out.
         */
        ResourceAccepted: {
            /**
             * Id
             * @example main
             */
            id: string;
            /**
             * Project
             * @example vision
             */
            project: string;
            /**
             * Type
             * @example postgres
             */
            type: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "template" | "external" | "capacity" | "plugin";
            /**
             * Config
             * @example {
             *       "memory": "1Gi",
             *       "version": "15"
             *     }
             */
            config: {
                [key: string]: boolean | number | string;
            };
            /**
             * Status
             * @enum {string}
             */
            status: "pending" | "deploying" | "restoring" | "ready" | "unhealthy" | "failed" | "stopped" | "deleting";
            /** Message */
            message: string;
            /** Url */
            url: string;
            /** Provider Id */
            provider_id: string;
            /** Allocation Id */
            allocation_id: string;
            /** Bound Apps */
            bound_apps: string[];
            /** Is Configured */
            is_configured: boolean;
            /** Created By */
            created_by: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            run: components["schemas"]["RunAccepted"] | null;
        };
        /**
         * ResourceAllocation
         * @description Capacity that is held without an instance.
         *
         *     Attributes:
         *         node_id: The ID of the node that holds it or last held it. Empty while it waits, or if the ID is not known.
         *         message: Why it waits, or what currently hinders it.
         *         error: Why no capacity was found.
         *         placement: As requested, with the preferred models added to `data`.
         *         members: The IDs of the unfinished tasks and claims that name it.
         *         expires_at: Null until it is first assigned.
         */
        ResourceAllocation: {
            /** Allocation Id */
            allocation_id: string;
            /**
             * Project
             * @example vision
             */
            project: string;
            /** Request Id */
            request_id: string;
            /** Requester Id */
            requester_id: string;
            /** Name */
            name: string | null;
            /** Task Type */
            task_type: string;
            /** Priority */
            priority: number;
            /**
             * Status
             * @enum {string}
             */
            status: "pending" | "active" | "released" | "expired" | "timed_out";
            /** Message */
            message: string;
            error: components["schemas"]["TaskError"] | null;
            /** Node Id */
            node_id: string;
            /** Node Name */
            node_name: string;
            /** Provider Id */
            provider_id: string;
            allocated_resources: components["schemas"]["AllocatedResources"];
            placement: components["schemas"]["PlacementConstraints"];
            /** Members */
            members: string[];
            /** Timeout Secs */
            timeout_secs: number;
            /** Duration Secs */
            duration_secs: number;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Granted At */
            granted_at: string | null;
            /** Expires At */
            expires_at: string | null;
            /** Ended At */
            ended_at: string | null;
        };
        /**
         * ResourceAmount
         * @description An amount in cores, GiB or devices. `used` includes workloads that IARNet does not manage.
         */
        ResourceAmount: {
            /**
             * Total
             * @example 32
             */
            total: number;
            /** Used */
            used: number;
            /** Available */
            available: number;
        };
        /**
         * ResourceBinding
         * @description A stored binding, with all that planning needs to know about its resource.
         *
         *     Attributes:
         *         env: The resource's variables, without the prefix. See `format_address_placeholder` for its address.
         *         password_secret: The stored name of the resource's password, if it has one.
         *         port: The resource's port, if it is reached through a firewall rule.
         *         access_port: That rule's port at the gateway. The store assigns it.
         *         mount: The resource's volume, if components mount it.
         *         is_exclusive: Only one process may write to `mount`.
         */
        ResourceBinding: {
            /**
             * Resource
             * @example main
             */
            resource: string;
            /**
             * Components
             * @description The components that get it. By default, all except databases, caches and queues, or with `replaces`, the clients of that component.
             * @default []
             */
            components: string[];
            /**
             * Prefix
             * @description Put before the name of each environment variable.
             * @default
             */
            prefix: string;
            /**
             * Replaces
             * @description A database of the application that the resource replaces. Its volumes are kept.
             */
            replaces: string | null;
            /**
             * Copy Data
             * @description Whether to replace all data in the resource with that of `replaces`. Required if it has data.
             */
            copy_data: boolean | null;
            /**
             * Path
             * @description Where a file resource is mounted.
             */
            path: string | null;
            /**
             * Read Only
             * @description Mount a file resource read-only.
             * @default false
             */
            read_only: boolean;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Phase
             * @default bound
             * @enum {string}
             */
            phase: "copying" | "bound" | "unbinding";
            /**
             * Env
             * @default []
             */
            env: components["schemas"]["EnvVar"][];
            /** Password Secret */
            password_secret: string | null;
            /** Port */
            port: number | null;
            /** Access Port */
            access_port: number | null;
            mount: components["schemas"]["SharedMount"] | null;
            /**
             * Is Exclusive
             * @default false
             */
            is_exclusive: boolean;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Created By */
            created_by: string;
        };
        /**
         * ResourceBindingList
         * @description Bindings, ordered by application and resource.
         */
        ResourceBindingList: {
            /** Bindings */
            bindings: components["schemas"]["BindingStatus"][];
        };
        /**
         * ResourceForm
         * @description A Docker engine, a Kubernetes cluster, or an existing machine that is reached over SSH (`vm`) to register.
         *
         *     `token` is the credential for `url`: a cluster's bearer token, the private key for `ssh://`, or the client key for
         *     `tcp://`. `config` holds the other options of a provider, such as `ca_cert`. `id` defaults to one derived from
         *     `name`.
         */
        ResourceForm: {
            /**
             * Name
             * @example Rack 2
             */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "kubernetes" | "docker" | "vm";
            /**
             * Url
             * @default
             * @example https://k8s.example.com:6443
             */
            url?: string;
            /**
             * Token
             * @default
             */
            token?: string;
            /**
             * Description
             * @default
             */
            description?: string;
            /**
             * Location
             * @default
             */
            location?: string;
            /** Id */
            id?: string | null;
            /**
             * Labels
             * @default {}
             * @example {
             *       "disk": "ssd"
             *     }
             */
            labels?: {
                [key: string]: string;
            };
            /**
             * Config
             * @default {}
             */
            config?: {
                [key: string]: string;
            };
        };
        /**
         * ResourceOrigin
         * @description The type and settings of a resource, from which a restore can create it again.
         */
        ResourceOrigin: {
            /**
             * Type
             * @example postgres
             */
            type: string;
            /** Settings */
            settings: {
                [key: string]: boolean | number | string;
            };
        };
        /**
         * ResourcePlacement
         * @description Where a resource is created. Null restricts nothing.
         */
        ResourcePlacement: {
            /** Provider */
            provider?: string | null;
            /** Region */
            region?: string | null;
            /** Pool */
            pool?: string | null;
        };
        /**
         * ResourceRequest
         * @description A request for capacity.
         *
         *     Attributes:
         *         task_type: Describes the work, for listings.
         *         priority: As for tasks. The names stand for -100, 0, 100 and 200.
         *         preemptible: Whether a higher priority may take its capacity, which stops the work in it.
         *         timeout_secs: How long it may wait for capacity.
         *         duration_secs: How long the capacity is held, unless the allocation is renewed or released.
         */
        ResourceRequest: {
            /** Name */
            name?: string | null;
            /**
             * @default {
             *       "gpu_required": false,
             *       "gpu_models": [],
             *       "devices": {},
             *       "preferred_models": []
             *     }
             */
            required_resources?: components["schemas"]["ResourceRequirements"];
            /**
             * Task Type
             * @default
             */
            task_type?: string;
            /**
             * Priority
             * @default 0
             */
            priority?: number | ("low" | "normal" | "high" | "critical");
            /**
             * Preemptible
             * @default true
             */
            preemptible?: boolean;
            /**
             * Timeout Secs
             * @default 60
             */
            timeout_secs?: number;
            /**
             * Duration Secs
             * @default 3600
             */
            duration_secs?: number;
            /**
             * @default {
             *       "providers": [],
             *       "regions": [],
             *       "labels": {},
             *       "spread": false,
             *       "affinity": [],
             *       "anti_affinity": [],
             *       "data": []
             *     }
             */
            placement?: components["schemas"]["PlacementConstraintsInput"];
        };
        /**
         * ResourceRequirements
         * @description The capacity to hold, on one provider. Sizes are in MiB, and null selects the default.
         *
         *     Attributes:
         *         cpu_cores: Defaults to 1.
         *         memory_mb: Defaults to 256.
         *         gpu_required: Asks for one GPU, unless `gpus` says more.
         *         gpus: A share of one GPU, or a number of whole ones.
         *         gpu_memory_mb: The least memory of each GPU.
         *         gpu_models: Each GPU must be of one of these models.
         *         devices: The number of devices of each other kind.
         *         preferred_models: Prefer the nodes that list these AI models in `agent.supported_models`.
         */
        ResourceRequirements: {
            /** Cpu Cores */
            cpu_cores?: number | null;
            /** Memory Mb */
            memory_mb?: number | null;
            /** Storage Mb */
            storage_mb?: number | null;
            /**
             * Gpu Required
             * @default false
             */
            gpu_required?: boolean;
            /** Gpus */
            gpus?: number | null;
            /** Gpu Memory Mb */
            gpu_memory_mb?: number | null;
            /**
             * Gpu Models
             * @default []
             */
            gpu_models?: string[];
            /**
             * Devices
             * @default {}
             */
            devices?: {
                [key: string]: number;
            };
            /**
             * Preferred Models
             * @default []
             */
            preferred_models?: string[];
        };
        /**
         * ResourceTypeList
         * @description Resource types, ordered by name.
         */
        ResourceTypeList: {
            /** Types */
            types: components["schemas"]["ResourceTypeView"][];
        };
        /**
         * ResourceTypeView
         * @description A type from which resources are created.
         *
         *     Attributes:
         *         variables: The names of the environment variables that a binding sets.
         *         has_data: Whether its resources have volumes.
         *         is_mounted: Whether a binding mounts its volume, instead of opening a network path.
         *         can_rotate: Whether its resources have a generated password.
         */
        ResourceTypeView: {
            /**
             * Name
             * @example postgres
             */
            name: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "template" | "external" | "capacity" | "plugin";
            /** Description */
            description: string;
            /** Settings */
            settings: {
                [key: string]: components["schemas"]["Setting"];
            };
            /**
             * Variables
             * @example [
             *       "DATABASE_URL"
             *     ]
             */
            variables: string[];
            /** Has Data */
            has_data: boolean;
            /** Is Mounted */
            is_mounted: boolean;
            /** Can Rotate */
            can_rotate: boolean;
        };
        /**
         * Resources
         * @description CPU in thousandths of a core, memory and storage in bytes, GPU in thousandths of a device.
         */
        Resources: {
            /**
             * Cpu Millis
             * @default 0
             * @example 1500
             */
            cpu_millis: number;
            /**
             * Memory Bytes
             * @default 0
             * @example 536870912
             */
            memory_bytes: number;
            /**
             * Storage Bytes
             * @default 0
             */
            storage_bytes: number;
            /**
             * Gpu Millis
             * @default 0
             */
            gpu_millis: number;
        };
        /**
         * RestartBody
         * @description Component to restart; null restarts all.
         */
        RestartBody: {
            /** Component */
            component?: string | null;
        };
        /**
         * Restore
         * @description A restore of a backup into `app`, or with `verify_only`, into a scratch instance next to it.
         *
         *     Attributes:
         *         step: The step that is running, or at which it ended.
         *         starts_app: `app` was not running, so a deployment starts it once its volumes are restored.
         *         safety_backup: As in the request.
         *         previous_backup_id: The safety backup, of the data that was replaced. Restoring it undoes this restore.
         *         epoch: The application's epoch before its instances were stopped. After a newer change, nothing is written.
         *         incomplete_volumes: The volumes that it has partly overwritten. Nothing starts on them until they are restored
         *             or deleted, and both backups are kept until then.
         *         replaced_volumes: While it runs, the volumes that hold all of the restored data.
         *         scratch_providers: The providers from which scratch volumes are still to be removed.
         *         run_id: The run of the workflow `change.APP`.
         */
        Restore: {
            /**
             * Id
             * @example 3f9c1a7be204
             */
            id: string;
            /**
             * Backup Id
             * @example 3f9c1a7be204
             */
            backup_id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Verify Only
             * @default false
             */
            verify_only: boolean;
            /**
             * Starts App
             * @default false
             */
            starts_app: boolean;
            /** Safety Backup */
            safety_backup: string | null;
            /**
             * Allow Damaged
             * @default false
             */
            allow_damaged: boolean;
            /**
             * Status
             * @default running
             * @enum {string}
             */
            status: "running" | "succeeded" | "failed";
            /**
             * Step
             * @default verifying
             * @enum {string}
             */
            step: "deploying" | "verifying" | "saving" | "replacing" | "starting" | "reverting";
            /**
             * Checks
             * @default []
             */
            checks: components["schemas"]["RestoreCheck"][];
            /** Previous Backup Id */
            previous_backup_id: string | null;
            /**
             * Notes
             * @default []
             */
            notes: string[];
            /**
             * Epoch
             * @default 0
             */
            epoch: number;
            /**
             * Incomplete Volumes
             * @default []
             */
            incomplete_volumes: components["schemas"]["VolumeLocation"][];
            /**
             * Replaced Volumes
             * @default []
             */
            replaced_volumes: components["schemas"]["VolumeLocation"][];
            /**
             * Scratch Providers
             * @default []
             */
            scratch_providers: string[];
            failure: components["schemas"]["DeploymentFailure"] | null;
            /** Actor */
            actor: string;
            /** Run Id */
            run_id: string;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * RestoreCheck
         * @description How far a component's data was checked. Only `sqlite` and `health` count as verified.
         *
         *     `checksum`: it was read and is unchanged. `files`: it was also extracted into scratch volumes. `sqlite`: its
         *     SQLite databases also passed `integrity_check`. `damaged`: one did not. `health`: a scratch instance was healthy.
         */
        RestoreCheck: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Level
             * @enum {string}
             */
            level: "checksum" | "files" | "sqlite" | "health" | "damaged";
        };
        /**
         * RestoreList
         * @description Restores and verifications, newest first.
         */
        RestoreList: {
            /** Restores */
            restores: components["schemas"]["Restore"][];
        };
        /**
         * RestoreOptions
         * @description The destination of a restore.
         */
        RestoreOptions: {
            /**
             * Into
             * @description The application or resource that gets the data; by default the one that it came from. An unused name is created from the backup.
             */
            into?: string | null;
            /**
             * Components
             * @description By default, all.
             * @default []
             */
            components?: string[];
            /**
             * Replace
             * @description Confirms that existing data is replaced.
             * @default false
             */
            replace?: boolean;
            /**
             * Allow Damaged
             * @description Also restore damaged SQLite databases.
             * @default false
             */
            allow_damaged?: boolean;
            /**
             * Safety Backup
             * @description The target for a backup of the data that is replaced, or `none` to discard that data. By default, the first that works of the schedule's target, `local` and the target of the restored backup.
             */
            safety_backup?: string | null;
        };
        /**
         * Retention
         * @description Which scheduled backups to keep: the newest `last`, and the newest of each of the latest periods with one.
         */
        Retention: {
            /**
             * Last
             * @default 3
             */
            last: number;
            /**
             * Daily
             * @default 7
             */
            daily: number;
            /**
             * Weekly
             * @default 4
             */
            weekly: number;
            /**
             * Monthly
             * @default 0
             */
            monthly: number;
        };
        /**
         * RetryAccepted
         * @description A started retry. `description` says what it repeats, which is not always a deployment of the latest commit.
         * @example {
         *       "description": "Retrying deployment shop.4 (deploy).",
         *       "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "workflow_id": "change.shop"
         *     }
         */
        RetryAccepted: {
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Url
             * @default
             */
            url: string;
            /** Follow */
            follow: string;
            /** Description */
            description: string;
        };
        /**
         * RetryBody
         * @description Changes to the request that is retried. `settings`, `secrets` and the variables are merged into it.
         */
        RetryBody: {
            /**
             * Env
             * @default {}
             * @example {
             *       "LOG_LEVEL": "debug"
             *     }
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secret Env
             * @default {}
             * @example {
             *       "DB_PASSWORD": "correct-horse"
             *     }
             */
            secret_env?: {
                [key: string]: string;
            };
            /**
             * Compose Files
             * @description Compose files to merge, in order, relative to the application's directory. Sets `COMPOSE_FILE`.
             * @default []
             */
            compose_files?: string[];
            /**
             * Settings
             * @default {}
             * @example {
             *       "web.env.GREETING": "hello"
             *     }
             */
            settings?: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             * @example {
             *       "web.env.API_KEY": "shop/api-key"
             *     }
             */
            secrets?: {
                [key: string]: string;
            };
            /**
             * On Failure
             * @description `auto` reuses the policy of the retried deployment.
             * @default auto
             * @enum {string}
             */
            on_failure?: "rollback" | "hold" | "auto";
            /**
             * Fetch
             * @description Fetch the latest commit first. Defaults to true, unless overrides are specified or the deployment was a promotion or of a saved edit.
             */
            fetch?: boolean | null;
            /**
             * Orphan Volumes
             * @description Confirm that data may be left behind. Otherwise such a run fails with `ConfirmationRequired`.
             * @default false
             */
            orphan_volumes?: boolean;
            /**
             * Keep Containers
             * @description Confirm the removal of instances whose written files are too large to save.
             * @default false
             */
            keep_containers?: boolean;
        };
        /**
         * RevisionChange
         * @description A difference between two revisions.
         *
         *     `component` is empty for the application itself. `field` is a dotted path such as `env.PORT`, and is empty if
         *     the whole component was added or removed. A value is null if it is absent or involves a secret.
         */
        RevisionChange: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Field
             * @example replicas
             */
            field: string;
            /**
             * Change
             * @enum {string}
             */
            change: "added" | "removed" | "changed";
            /**
             * Before
             * @example 1
             */
            before: string | null;
            /**
             * After
             * @example 3
             */
            after: string | null;
            /** Secret */
            secret: boolean;
        };
        /**
         * RevisionDiff
         * @description The configuration changes between two revisions.
         */
        RevisionDiff: {
            /** Changes */
            changes: components["schemas"]["RevisionChange"][];
        };
        /**
         * RevisionList
         * @description List of revisions, newest first.
         */
        RevisionList: {
            /** Revisions */
            revisions: components["schemas"]["RevisionView"][];
        };
        /**
         * RevisionResponses
         * @description The instances of one revision, and their responses in the current step. `error_share` ranges from 0 to 1.
         */
        RevisionResponses: {
            /**
             * Instances
             * @example [
             *       "iarnet-shop-web-r2-0"
             *     ]
             */
            instances: string[];
            /**
             * Requests
             * @example 240
             */
            requests: number;
            /**
             * Errors
             * @example 1
             */
            errors: number;
            /**
             * Error Share
             * @example 0.004
             */
            error_share: number;
            /**
             * P95 Ms
             * @example 18
             */
            p95_ms: number | null;
        };
        /**
         * RevisionView
         * @description A revision. `runs` is true if it is running now; `has_run` if it was ever deployed successfully.
         */
        RevisionView: {
            /**
             * App
             * @example shop
             */
            app: string;
            /** Number */
            number: number;
            /** Commit */
            commit: string;
            /** Tree */
            tree: string;
            /**
             * Subdir
             * @default
             */
            subdir: string;
            /** Components */
            components: components["schemas"]["Component"][];
            /**
             * Edges
             * @default []
             */
            edges: components["schemas"]["Edge"][];
            /**
             * Images
             * @default {}
             */
            images: {
                [key: string]: string;
            };
            /**
             * @default {
             *       "values": {},
             *       "secrets": {},
             *       "observed": {},
             *       "pending": []
             *     }
             */
            settings: components["schemas"]["AppOverrides"];
            /**
             * Skipped Components
             * @default {}
             */
            skipped_components: {
                [key: string]: string;
            };
            /**
             * Secret Versions
             * @default {}
             */
            secret_versions: {
                [key: string]: {
                    [key: string]: string;
                };
            };
            /**
             * Bindings
             * @default []
             */
            bindings: components["schemas"]["AppliedBinding"][];
            /** Copy Of */
            copy_of: number | null;
            promotion: components["schemas"]["Promotion"] | null;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Runs */
            runs: boolean;
            /** Has Run */
            has_run: boolean;
        };
        /**
         * RevocationBody
         * @description The name or ID of the node to revoke.
         */
        RevocationBody: {
            /**
             * Node
             * @example node-b
             */
            node: string;
        };
        /**
         * RevokedNode
         * @description The result of a revocation. `name` is empty if the node is unknown; `warnings` state what was not achieved.
         */
        RevokedNode: {
            /**
             * Id
             * @example 3390acb1-13b4-8e72-a9b2-6d6bc56c3f9d
             */
            id: string;
            /** Name */
            name: string;
            /** Revocation Version */
            revocation_version: number;
            /**
             * Warnings
             * @default []
             */
            warnings: string[];
        };
        /**
         * RoleBinding
         * @description The role of a user, or of a group of the identity provider, in one project or in all.
         *
         *     Attributes:
         *         project: Null for all projects, and for the node.
         *         permissions: Actions that the subject has in addition to those of the role.
         */
        RoleBinding: {
            /**
             * Subject Kind
             * @default user
             * @enum {string}
             */
            subject_kind: "user" | "group";
            /**
             * Subject
             * @example alice
             */
            subject: string;
            /**
             * Role
             * @enum {string}
             */
            role: "viewer" | "deployer" | "operator" | "administrator";
            /** Project */
            project: string | null;
            /**
             * Permissions
             * @default []
             */
            permissions: ("app.add_capabilities" | "app.exec" | "peer.manage" | "provider.manage" | "task.run_process")[];
        };
        /**
         * RoleBindingBody
         * @description A role, and the permissions that are added to it.
         */
        RoleBindingBody: {
            /**
             * Role
             * @example deployer
             * @enum {string}
             */
            role: "viewer" | "deployer" | "operator" | "administrator";
            /**
             * Permissions
             * @default []
             * @example [
             *       "app.exec"
             *     ]
             */
            permissions?: ("app.add_capabilities" | "app.exec" | "peer.manage" | "provider.manage" | "task.run_process")[];
        };
        /**
         * RoleBindingList
         * @description List of role bindings, ordered by project and subject.
         */
        RoleBindingList: {
            /** Bindings */
            bindings: components["schemas"]["RoleBinding"][];
        };
        /**
         * RoleList
         * @description The roles, from the lowest to the highest. Everyone with any binding also has the `member_actions`.
         */
        RoleList: {
            /** Roles */
            roles: components["schemas"]["RoleView"][];
            /** Member Actions */
            member_actions: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
            /** Permissions */
            permissions: components["schemas"]["PermissionView"][];
        };
        /**
         * RoleView
         * @description The actions that a role grants when it is bound in one project, and when it is bound in all.
         */
        RoleView: {
            /**
             * Name
             * @example viewer
             * @enum {string}
             */
            name: "viewer" | "deployer" | "operator" | "administrator";
            /**
             * Project Actions
             * @example [
             *       "app.read",
             *       "logs.read"
             *     ]
             */
            project_actions: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
            /** All Projects Actions */
            all_projects_actions: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
        };
        /**
         * RollbackBody
         * @description Rollback request.
         *
         *     `revision` defaults to the last successful revision before the current one, or before a failed deployment that is
         *     held. Jobs that have completed for that revision, such as migrations, run again only with `run_jobs`.
         */
        RollbackBody: {
            /** Revision */
            revision?: number | null;
            /**
             * Run Jobs
             * @default false
             */
            run_jobs?: boolean;
            /**
             * On Failure
             * @default auto
             * @enum {string}
             */
            on_failure?: "rollback" | "hold" | "auto";
        };
        /**
         * RolloutComponentView
         * @description A component in a rollout. `weight` is the percentage of its requests that the new revision receives.
         *
         *     Requests for `preview_host` reach the new revision. `preview_url` is null once the outcome is decided, and if the
         *     component has neither a published port nor that domain.
         */
        RolloutComponentView: {
            /**
             * Name
             * @example web
             */
            name: string;
            settings: components["schemas"]["RolloutStrategy"];
            /**
             * Weight
             * @example 10
             */
            weight: number;
            /**
             * Preview Host
             * @example r2-5f0a7c0e8a57.localhost
             */
            preview_host: string;
            /**
             * Preview Url
             * @example http://r2-5f0a7c0e8a57.localhost:32768
             */
            preview_url: string | null;
            stable: components["schemas"]["RevisionResponses"];
            candidate: components["schemas"]["RevisionResponses"];
            /**
             * Verdict
             * @enum {string}
             */
            verdict: "pass" | "fail" | "inconclusive";
            /**
             * Detail
             * @example error rate 0.4% against 0.2%, p95 latency 18 ms against 17 ms
             */
            detail: string;
        };
        /**
         * RolloutList
         * @description List of rollouts, newest first.
         */
        RolloutList: {
            /** Rollouts */
            rollouts: components["schemas"]["RolloutView"][];
        };
        /**
         * RolloutStrategy
         * @description The settings of a component's rollouts. Changing them replaces no instance.
         *
         *     Attributes:
         *         strategy: `rolling` replaces the instances as soon as the new ones are healthy. The others run both revisions.
         *         steps: The percentages of requests that a canary receives, in order; by default 10 and 50.
         *         header: `NAME=VALUE`. Requests with this header go to the new revision.
         *         cookie: The same for a cookie.
         *         preview: The host name under which the new revision is reached; by default a random one below `localhost`.
         *         approval: Whether the promotion waits for a user; by default for `blue-green` and `ab`.
         *         interval_s: The shortest duration of a step.
         *         timeout_s: How long a step that cannot be judged is extended before it is rolled back.
         *         keep_s: How long the stable revision keeps running after the switch; by default 600 for `blue-green`, else 0.
         *         min_requests: The responses that each revision must have sent in a step before it can pass.
         *         max_error_increase: By how many percentage points the error rate may exceed that of the stable revision.
         *         max_latency_ratio: The highest ratio of the two revisions' 95th percentiles of latency.
         *         is_inherited: The strategy is the application's, so it is skipped if the component cannot follow it.
         */
        RolloutStrategy: {
            /** Strategy */
            strategy: ("rolling" | "canary" | "blue-green" | "ab") | null;
            /**
             * Steps
             * @default []
             */
            steps: number[];
            /** Header */
            header: string | null;
            /** Cookie */
            cookie: string | null;
            /** Preview */
            preview: string | null;
            /** Approval */
            approval: boolean | null;
            /**
             * Interval S
             * @default 60
             */
            interval_s: number;
            /**
             * Timeout S
             * @default 1800
             */
            timeout_s: number;
            /** Keep S */
            keep_s: number | null;
            /**
             * Min Requests
             * @default 200
             */
            min_requests: number;
            /**
             * Max Error Increase
             * @default 1
             */
            max_error_increase: number;
            /**
             * Max Latency Ratio
             * @default 1.5
             */
            max_latency_ratio: number;
            /**
             * Is Inherited
             * @default false
             */
            is_inherited: boolean;
        };
        /**
         * RolloutView
         * @description The rollout of `revision`, which replaces `stable_revision`. `step` counts from 1.
         *
         *     `reason` explains the status, and `actor` caused it. `problem` says why the rollout could not be ended yet.
         */
        RolloutView: {
            /**
             * Id
             * @example shop.4
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Project
             * @example default
             */
            project: string;
            /**
             * Revision
             * @example 2
             */
            revision: number;
            /**
             * Stable Revision
             * @example 1
             */
            stable_revision: number;
            /**
             * Status
             * @enum {string}
             */
            status: "starting" | "progressing" | "awaiting-approval" | "switched" | "promoting" | "rolling-back" | "promoted" | "rolled-back" | "superseded";
            /** Is Open */
            is_open: boolean;
            /**
             * Step
             * @example 1
             */
            step: number;
            /**
             * Step Count
             * @example 2
             */
            step_count: number;
            /**
             * Reason
             * @example step 1 of 2, web at 10%
             */
            reason: string;
            /**
             * Problem
             * @example
             */
            problem: string;
            /**
             * Actor
             * @example local-admin
             */
            actor: string;
            /** Components */
            components: components["schemas"]["RolloutComponentView"][];
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * RotatedKey
         * @description The key that signs access tokens from now on.
         */
        RotatedKey: {
            /**
             * Id
             * @example 0123456789abcdef
             */
            id: string;
        };
        /**
         * RouteBackend
         * @description The target of a route: a component of the same app, optionally restricted to one `revision`.
         *
         *     `port` 0 selects the component's first port. `weight` is relative to the route's other backends.
         */
        RouteBackend: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port: number;
            /** Revision */
            revision: number | null;
            /**
             * Weight
             * @default 100
             */
            weight: number;
        };
        /**
         * RouteBody
         * @description A route: requests to `component` that match all of `hosts`, `path`, `headers` and `cookies` go to `to`.
         *
         *     `path` is a prefix of whole segments; the other conditions match exactly. `port` 0 selects the component's first
         *     HTTP port. A backend can be limited to one `revision`, and receives traffic in proportion to its `weight`.
         *     `mirror` receives a copy of each request.
         */
        RouteBody: {
            /**
             * Component
             * @example api
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port?: number;
            /**
             * Hosts
             * @default []
             */
            hosts?: string[];
            /**
             * Path
             * @default /
             * @example /orders
             */
            path?: string;
            /**
             * Headers
             * @default {}
             * @example {
             *       "x-beta": "yes"
             *     }
             */
            headers?: {
                [key: string]: string;
            };
            /**
             * Cookies
             * @default {}
             */
            cookies?: {
                [key: string]: string;
            };
            /**
             * To
             * @example [
             *       {
             *         "component": "api",
             *         "weight": 90
             *       },
             *       {
             *         "component": "api-next",
             *         "weight": 10
             *       }
             *     ]
             */
            to: components["schemas"]["RouteBackendInput"][];
            /** Mirror */
            mirror?: string | null;
            /**
             * Timeout S
             * @description Request timeout in seconds; null disables it.
             */
            timeout_s?: number | null;
            /**
             * Retries
             * @description Maximum retries of a request that reached no backend; null retries for up to 30 s.
             */
            retries?: number | null;
            /**
             * App
             * @example shop
             */
            app: string;
        };
        /**
         * RouteList
         * @description List of routes.
         */
        RouteList: {
            /** Routes */
            routes: components["schemas"]["RouteView"][];
        };
        /**
         * RouteView
         * @description Status of a route.
         *
         *     Deployments create a `derived` route for every port that the gateway serves; users add the others. `inside` is the
         *     address that other components call, `listens` is the gateway's listener for it, and `published` is the public
         *     address. All three are empty while the component is not served. `notes` explain which parts are skipped or
         *     unreachable.
         *
         *     Derived routes have their component's `limits` and `ejection`; `full` lists the limits currently reached, and
         *     `refused_total` counts the resulting rejections. `traffic` is set for user-defined routes that have had traffic,
         *     which also counts toward the component.
         */
        RouteView: {
            /**
             * Id
             * @example orders-canary
             * @example shop/api/8080/tcp
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /** Port */
            port: number;
            /** Protocol */
            protocol: ("http" | "grpc" | "websocket" | "tcp" | "udp") | null;
            /** Derived */
            derived: boolean;
            /**
             * Hosts
             * @default []
             */
            hosts: string[];
            /**
             * Path
             * @default
             */
            path: string;
            /**
             * Headers
             * @default {}
             */
            headers: {
                [key: string]: string;
            };
            /**
             * Cookies
             * @default {}
             */
            cookies: {
                [key: string]: string;
            };
            /** To */
            to: components["schemas"]["RouteBackend"][];
            /** Mirror */
            mirror: string | null;
            /** Timeout S */
            timeout_s: number | null;
            /** Retries */
            retries: number | null;
            /**
             * Provider Id
             * @default
             */
            provider_id: string;
            /**
             * Inside
             * @default
             * @example api:8080
             */
            inside: string;
            /**
             * Listens
             * @default
             * @example 10.210.8.1:8080
             */
            listens: string;
            /**
             * Published
             * @default
             * @example localhost:20000
             */
            published: string;
            limits: components["schemas"]["CircuitBreakerLimits"] | null;
            ejection: components["schemas"]["OutlierDetection"] | null;
            /**
             * Full
             * @default []
             * @example [
             *       "requests"
             *     ]
             */
            full: string[];
            /** Refused Total */
            refused_total: number | null;
            /**
             * Notes
             * @default []
             */
            notes: string[];
            traffic: components["schemas"]["RecentTraffic"] | null;
        };
        /**
         * RuleSwitch
         * @description Whether a rule is evaluated.
         */
        RuleSwitch: {
            /** Enabled */
            enabled: boolean;
        };
        /**
         * RunAccepted
         * @description A started run. `follow` is the API path of its progress.
         *
         *     `url` opens it in Temporal's web UI by way of the console, and is empty unless the caller may use that UI.
         * @example {
         *       "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
         *       "workflow_id": "change.shop"
         *     }
         */
        RunAccepted: {
            /** Workflow Id */
            workflow_id: string;
            /** Run Id */
            run_id: string;
            /**
             * Url
             * @default
             */
            url: string;
            /** Follow */
            follow: string;
        };
        /**
         * SaveEditsBody
         * @description Files to save as one commit.
         */
        SaveEditsBody: {
            /**
             * Parent
             * @description The commit that was edited. If there are edits, it must be the last one.
             * @example 3f786850e387550fdab836ed7e6dc881de23001b
             */
            parent: string;
            /**
             * Message
             * @description One line.
             * @example Correct the title
             */
            message: string;
            /** Files */
            files: components["schemas"]["FileEdit"][];
        };
        /**
         * SavedFiles
         * @description The files that a removed instance had written outside its volumes.
         *
         *     They are in an `archive` in the store, or still in the stopped `container`. An archive is `incomplete` while it is
         *     written. `directories` is empty if they are unknown, and `restored` lists those that were copied into a volume.
         */
        SavedFiles: {
            /**
             * Id
             * @example 3f9c2a71d04be856
             */
            id: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Instance
             * @example iarnet-shop-web-r1-0
             */
            instance: string;
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /**
             * Deployment Id
             * @default
             * @example shop.2
             */
            deployment_id: string;
            /**
             * Storage
             * @enum {string}
             */
            storage: "archive" | "container" | "incomplete";
            /** Directories */
            directories: string[];
            /**
             * Restored
             * @default []
             */
            restored: string[];
            /** Size Bytes */
            size_bytes: number;
            /**
             * Saved At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            saved_at: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * SavedFilesList
         * @description List of saved files, newest first.
         */
        SavedFilesList: {
            /** Saved Files */
            saved_files: components["schemas"]["SavedFiles"][];
        };
        /**
         * ScaleBody
         * @description Replica counts by component.
         */
        ScaleBody: {
            /**
             * Replicas
             * @example {
             *       "web": 3
             *     }
             */
            replicas: {
                [key: string]: number;
            };
        };
        /**
         * ScalingPolicy
         * @description The bounds of a component's replicas, and the load per replica to maintain. The highest demand wins.
         *
         *     Attributes:
         *         cpu_percent: The target CPU usage, relative to the component's `cpu`.
         *         memory_percent: The target memory usage, relative to the component's `memory`.
         *         requests_per_s: The target rate of requests, or of connections for a TCP port.
         *         scale_up_window_s: How long a higher demand must last before replicas are added.
         *         scale_down_window_s: How long a lower demand must last before replicas are removed.
         *         predictive: Also provide for the increase of CPU usage and requests that came at this time yesterday.
         */
        ScalingPolicy: {
            /**
             * Min Replicas
             * @default 1
             */
            min_replicas: number;
            /** Max Replicas */
            max_replicas: number;
            /** Cpu Percent */
            cpu_percent: number | null;
            /** Memory Percent */
            memory_percent: number | null;
            /** Requests Per S */
            requests_per_s: number | null;
            /**
             * Scale Up Window S
             * @default 0
             */
            scale_up_window_s: number;
            /**
             * Scale Down Window S
             * @default 300
             */
            scale_down_window_s: number;
            /**
             * Schedules
             * @default []
             */
            schedules: components["schemas"]["ScalingSchedule"][];
            /**
             * Predictive
             * @default false
             */
            predictive: boolean;
        };
        /**
         * ScalingSchedule
         * @description A recurring period with a higher minimum. It begins whenever `cron` matches, and lasts `duration_s`.
         */
        ScalingSchedule: {
            /**
             * Cron
             * @example 0 8 * * 1-5
             */
            cron: string;
            /**
             * Duration S
             * @example 36000
             */
            duration_s: number;
            /** Min Replicas */
            min_replicas: number;
            /**
             * Timezone
             * @default UTC
             */
            timezone: string;
        };
        /**
         * Scenario
         * @description Changes to the present state.
         *
         *     Attributes:
         *         lose: Nodes, by name or ID, and single providers, by ID, that become unreachable.
         *         add: Providers that appear.
         *         tasks: Tasks that are submitted.
         *         policy: Replaces the node's policy. Running work stays where it is.
         */
        Scenario: {
            /**
             * Lose
             * @default []
             */
            lose?: string[];
            /**
             * Add
             * @default []
             */
            add?: components["schemas"]["SimulatedProvider"][];
            /**
             * Tasks
             * @default []
             */
            tasks?: components["schemas"]["TaskSpecInput"][];
            /** Policy */
            policy?: ("default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy") | null;
        };
        /**
         * ScheduleSettings
         * @description When and where an application is backed up.
         */
        ScheduleSettings: {
            /**
             * Enabled
             * @default true
             */
            enabled?: boolean;
            /**
             * Every Hours
             * @default 24
             */
            every_hours?: number;
            /**
             * At
             * @description The time of day in UTC from which the intervals are counted.
             * @default 02:00
             */
            at?: string;
            /**
             * Target
             * @default local
             * @example offsite
             */
            target?: string;
            /**
             * Verify Every Days
             * @description The days between verifications, or 0 for none.
             * @default 0
             */
            verify_every_days?: number;
            /**
             * @default {
             *       "last": 3,
             *       "daily": 7,
             *       "weekly": 4,
             *       "monthly": 0
             *     }
             */
            retention?: components["schemas"]["RetentionInput"];
        };
        /**
         * SchedulerStatus
         * @description The node's placement policy.
         *
         *     Attributes:
         *         policy: The one in effect.
         *         configured_policy: The setting `scheduler.policy`.
         *         is_overridden: A policy that was set through the API replaces the configured one, also after a restart.
         *         policies: All that can be selected.
         */
        SchedulerStatus: {
            /**
             * Policy
             * @example least-loaded
             * @enum {string}
             */
            policy: "default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy";
            /**
             * Configured Policy
             * @enum {string}
             */
            configured_policy: "default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy";
            /** Is Overridden */
            is_overridden: boolean;
            /** Policies */
            policies: components["schemas"]["PolicyDescription"][];
        };
        /**
         * Scope
         * @description The part of a provider that holds the applications of one origin: the node that first deployed them.
         *
         *     With `is_local`, the owner itself is the origin, and another node has adopted some of its applications.
         */
        Scope: {
            /** Origin Id */
            origin_id: string;
            /** Provider Id */
            provider_id: string;
            /**
             * Is Local
             * @default false
             */
            is_local: boolean;
        };
        /**
         * SecretBody
         * @description Value of a secret.
         */
        SecretBody: {
            /**
             * Value
             * @example correct-horse
             */
            value: string;
        };
        /**
         * SecretNames
         * @description List of secret names.
         */
        SecretNames: {
            /**
             * Names
             * @example [
             *       "shop/api-key"
             *     ]
             */
            names: string[];
        };
        /**
         * ServedPort
         * @description A component port that is reached through the gateway.
         *
         *     `host_port` publishes it on the provider's host, at `host_ip` if that is set. `address_index` selects the
         *     component's own service address in the app's network. `health` is the gateway's active health check, if any.
         *     `limits`, `ejection` and `session_affinity` come from the component.
         */
        ServedPort: {
            /**
             * Component
             * @example web
             */
            component: string;
            /** Port */
            port: number;
            /**
             * Protocol
             * @default http
             * @enum {string}
             */
            protocol: "http" | "grpc" | "websocket" | "tcp" | "udp";
            /** Host Port */
            host_port: number | null;
            /** Host Ip */
            host_ip: string | null;
            /**
             * Address Index
             * @default 0
             */
            address_index: number;
            health: components["schemas"]["HealthCheck"] | null;
            limits: components["schemas"]["CircuitBreakerLimits"] | null;
            ejection: components["schemas"]["OutlierDetection"] | null;
            /** Session Affinity */
            session_affinity: ("cookie" | "client-ip") | null;
        };
        /**
         * ServiceCallResult
         * @description A service's HTTP response. A body that is not UTF-8 is encoded as Base64.
         */
        ServiceCallResult: {
            /**
             * Status
             * @example 200
             */
            status: number;
            /** Headers */
            headers: {
                [key: string]: string;
            };
            /** Body */
            body: string;
            /**
             * Encoding
             * @enum {string}
             */
            encoding: "text" | "base64";
        };
        /**
         * ServiceCatalog
         * @description List of backing services.
         */
        ServiceCatalog: {
            /** Services */
            services: components["schemas"]["CatalogService"][];
        };
        /**
         * ServiceConfig
         * @description One version of a service's configuration. Version 0 is the empty one that every service starts with.
         */
        ServiceConfig: {
            /**
             * Version
             * @default 0
             */
            version: number;
            /**
             * Values
             * @default {}
             */
            values: {
                [key: string]: components["schemas"]["JsonValue"];
            };
            /**
             * Actor
             * @default
             */
            actor: string;
            /** Created At */
            created_at: string | null;
        };
        /**
         * ServiceConfigList
         * @description The kept versions of a service's configuration, newest first.
         */
        ServiceConfigList: {
            /** Versions */
            versions: components["schemas"]["ServiceConfig"][];
        };
        /**
         * ServiceConfigUpdate
         * @description A new configuration. With `expected_version`, it is refused unless that is the newest version.
         */
        ServiceConfigUpdate: {
            /**
             * Values
             * @example {
             *       "batch_size": 16
             *     }
             */
            values: {
                [key: string]: components["schemas"]["JsonValueInput"];
            };
            /** Expected Version */
            expected_version?: number | null;
        };
        /**
         * ServiceEndpoint
         * @description A server behind a service. `address` is a URL, or the name of a component's instance.
         */
        ServiceEndpoint: {
            /**
             * Address
             * @example https://billing.example.com
             */
            address: string;
            /**
             * Health
             * @enum {string}
             */
            health: "healthy" | "unhealthy" | "ejected" | "unknown";
            /**
             * Message
             * @default
             */
            message: string;
        };
        /**
         * ServiceEntry
         * @description A service as it is listed.
         *
         *     Attributes:
         *         type: The kind of a component, the type of a resource, or the label of an external service.
         *         source: The application or the resource behind it.
         *         unmet_dependencies: The dependencies that are missing or have no healthy endpoint.
         *         call_problem: Why it cannot be called through the gateway; empty if it can.
         *         is_exposed: It has a key for direct calls.
         *         direct_url: Where the holders of that key call it. Null while the gateway cannot open its port.
         *         config_version: The newest version of its configuration; 0 if it has none.
         *         spec: The registration of an external service.
         *         is_configured: The configuration file declares it, so the API cannot change it.
         */
        ServiceEntry: {
            /**
             * Name
             * @example shop.web
             */
            name: string;
            /** Project */
            project: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "component" | "resource" | "external";
            /** Type */
            type: string;
            /**
             * Status
             * @enum {string}
             */
            status: "healthy" | "degraded" | "unhealthy" | "unknown" | "stopped" | "expired";
            /**
             * Source
             * @default
             */
            source: string;
            /**
             * Endpoints
             * @default []
             */
            endpoints: components["schemas"]["ServiceEndpoint"][];
            /**
             * Dependencies
             * @default []
             */
            dependencies: string[];
            /**
             * Unmet Dependencies
             * @default []
             */
            unmet_dependencies: string[];
            /**
             * Call Problem
             * @default
             */
            call_problem: string;
            /**
             * Is Exposed
             * @default false
             */
            is_exposed: boolean;
            /** Direct Url */
            direct_url: string | null;
            /**
             * Config Version
             * @default 0
             */
            config_version: number;
            spec: components["schemas"]["ServiceSpec"] | null;
            /**
             * Is Configured
             * @default false
             */
            is_configured: boolean;
            /** Expires At */
            expires_at: string | null;
        };
        /**
         * ServiceKey
         * @description A service's direct URL, and the value of the header `X-IARNet-Key`, which is shown only once.
         */
        ServiceKey: {
            /**
             * Url
             * @example http://127.0.0.1:8090/default/billing/
             */
            url: string;
            /** Key */
            key: string;
        };
        /**
         * ServiceList
         * @description Services, ordered by project and name.
         */
        ServiceList: {
            /** Services */
            services: components["schemas"]["ServiceEntry"][];
        };
        /**
         * ServiceSpec
         * @description An external service as the API registers it. With `ttl_s`, it gets calls for that long after each renewal.
         */
        ServiceSpec: {
            /**
             * Type
             * @default http
             * @example ai-model
             */
            type: string;
            /**
             * Endpoints
             * @example [
             *       "https://billing.example.com"
             *     ]
             */
            endpoints: string[];
            /**
             * Health Check
             * @example /health
             */
            health_check: string | null;
            /**
             * Health Interval S
             * @default 5
             */
            health_interval_s: number;
            /**
             * Timeout S
             * @default 30
             */
            timeout_s: number;
            /**
             * @default {
             *       "max_requests": 1024,
             *       "failures": 5,
             *       "open_s": 10
             *     }
             */
            circuit_breaker: components["schemas"]["CircuitBreaker"];
            /**
             * Dependencies
             * @default []
             */
            dependencies: string[];
            /** @default {} */
            resources: components["schemas"]["DeclaredResources"];
            /** Ttl S */
            ttl_s: number | null;
        };
        /**
         * Setting
         * @description A typed parameter of a resource type. Without a `default`, it is required.
         *
         *     A `size` is text such as `512Mi`, and `cores` is text such as `0.5` or `250m`. `pattern` is a regular expression
         *     that must match the whole value. An `immutable` setting cannot change after the resource has been created.
         */
        Setting: {
            /**
             * Type
             * @default string
             * @enum {string}
             */
            type: "string" | "integer" | "boolean" | "size" | "cores";
            /**
             * Description
             * @default
             */
            description: string;
            /** Default */
            default: boolean | number | string | null;
            /**
             * Choices
             * @default []
             */
            choices: (boolean | number | string)[];
            /** Pattern */
            pattern: string | null;
            /** Minimum */
            minimum: number | null;
            /** Maximum */
            maximum: number | null;
            /**
             * Immutable
             * @default false
             */
            immutable: boolean;
        };
        /**
         * SharedMount
         * @description The volume `key` of the resource `resource`, which a binding mounts at `path` in another application.
         */
        SharedMount: {
            /**
             * Resource
             * @example shop
             */
            resource: string;
            /** Key */
            key: string;
            /** Path */
            path: string;
            /**
             * Read Only
             * @default false
             */
            read_only: boolean;
        };
        /**
         * SignInMethods
         * @description How users sign in. `password` is false while there is no local user. A bearer token is always accepted.
         */
        SignInMethods: {
            /**
             * Password
             * @example true
             */
            password: boolean;
            oidc: components["schemas"]["OidcMethod"] | null;
        };
        /**
         * Silence
         * @description A period in which nobody is notified of matching alerts.
         */
        Silence: {
            /** Rule */
            rule: string | null;
            /** App */
            app: string | null;
            /** Component */
            component: string | null;
            /**
             * Comment
             * @default
             */
            comment: string;
            /**
             * Id
             * @example 3f9c1a7be204
             */
            id: string;
            /** Project */
            project: string | null;
            /** Actor */
            actor: string;
            /**
             * Ends At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            ends_at: string;
        };
        /**
         * SilenceList
         * @description The silences that have not ended, ordered by their end.
         */
        SilenceList: {
            /** Silences */
            silences: components["schemas"]["Silence"][];
        };
        /**
         * SimulatedProvider
         * @description An idle Docker engine on a machine of its own, which is registered with this node.
         */
        SimulatedProvider: {
            /**
             * Id
             * @example rack-3
             */
            id: string;
            /** Cpu Millis */
            cpu_millis: number;
            /** Memory Bytes */
            memory_bytes: number;
            /**
             * Storage Bytes
             * @default 1099511627776
             */
            storage_bytes?: number;
            /**
             * Gpus
             * @default 0
             */
            gpus?: number;
            /**
             * Gpu Model
             * @default
             */
            gpu_model?: string;
            /**
             * Gpu Memory Bytes
             * @default 0
             */
            gpu_memory_bytes?: number;
            /**
             * Region
             * @default
             */
            region?: string;
            /**
             * Labels
             * @default {}
             */
            labels?: {
                [key: string]: string;
            };
            /**
             * Pools
             * @default []
             */
            pools?: string[];
        };
        /**
         * SimulatedWorkload
         * @description The fate of a task, claim, allocation or replica that waits now or that a scenario affects.
         *
         *     Attributes:
         *         id: Its ID, or the application's name.
         *         name: Its name, if it has one, or the component's.
         *         replica: Null except for an application.
         *         source: The provider on which it runs now, if any.
         *         target: The provider on which it would run, if any.
         *         devices: The devices that it would get; not computed for an application.
         *         preempted_by: The ID of the work for which it would be stopped, if any.
         *         is_hypothetical: It is one of the scenario's tasks.
         */
        SimulatedWorkload: {
            /**
             * Kind
             * @enum {string}
             */
            kind: "application" | "task" | "claim" | "allocation";
            /** Id */
            id: string;
            /**
             * Name
             * @default
             */
            name: string;
            /** Replica */
            replica: number | null;
            /**
             * Outcome
             * @enum {string}
             */
            outcome: "moves" | "starts" | "waits" | "lost" | "refused";
            /**
             * Source
             * @default
             */
            source: string;
            /**
             * Target
             * @default
             */
            target: string;
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
            /**
             * Preempted By
             * @default
             */
            preempted_by: string;
            /**
             * Reason
             * @default
             */
            reason: string;
            /**
             * Is Hypothetical
             * @default false
             */
            is_hypothetical: boolean;
        };
        /**
         * SimulationResult
         * @description The result of a scenario. Work that keeps running where it is does not appear.
         *
         *     Attributes:
         *         policy: The node's policy in the scenario.
         *         lost_providers: The IDs of the providers that `Scenario.lose` stands for.
         *         lost_volumes: The volumes on those providers.
         *         notes: Limits of this result.
         */
        SimulationResult: {
            /**
             * Policy
             * @enum {string}
             */
            policy: "default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy";
            /**
             * Lost Providers
             * @default []
             * @example [
             *       "rack-2"
             *     ]
             */
            lost_providers: string[];
            /**
             * Workloads
             * @default []
             */
            workloads: components["schemas"]["SimulatedWorkload"][];
            /**
             * Lost Volumes
             * @default []
             */
            lost_volumes: components["schemas"]["VolumeRecord"][];
            /**
             * Notes
             * @default []
             */
            notes: string[];
        };
        /**
         * SourceEdit
         * @description The objects of a commit that was saved on a node and exists in no remote repository.
         *
         *     `pack` is a thin Git pack, in Base64, with all objects that were added since the upstream commit `base`.
         */
        SourceEdit: {
            /** Base */
            base: string;
            /** Pack */
            pack: string;
        };
        /**
         * SourceRewrite
         * @description One change to a file of the repository. The repository itself is never modified.
         *
         *     Attributes:
         *         file: Path in the repository. A directory stands for the files that are built from it.
         *         old: The replaced text, or `""` if the file is added.
         *         reason: The problem that the change solves, as a sentence without a final period.
         *         step: Text that identifies the lines of `dockerfile_inline` that make the change.
         *         container_file: The file that makes the change instead of a Dockerfile line.
         */
        SourceRewrite: {
            /** File */
            file: string;
            /** Line */
            line: number | null;
            /**
             * Old
             * @default
             */
            old: string;
            /** New */
            new: string;
            /** Reason */
            reason: string;
            /**
             * Step
             * @default
             */
            step: string;
            container_file: components["schemas"]["ContainerFile"] | null;
        };
        /**
         * SourceSnapshot
         * @description A fetched or saved commit. `commit` and `tree` are hex object IDs in the node's Git object store.
         *
         *     `fetched_at` is when it was last requested, so the newest snapshot is the wanted one even after a return to an
         *     older commit. `edit` is set if the commit was saved on a node.
         */
        SourceSnapshot: {
            /**
             * App
             * @example shop
             */
            app: string;
            git: components["schemas"]["GitSource"];
            /** Commit */
            commit: string;
            /** Tree */
            tree: string;
            /**
             * Message
             * @default
             */
            message: string;
            /**
             * Author
             * @default
             */
            author: string;
            /**
             * Fetched At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            fetched_at: string;
            edit: components["schemas"]["SourceEdit"] | null;
        };
        /**
         * StatusHealthCheck
         * @description Whether an instance runs on a reachable provider and passes its health check.
         */
        StatusHealthCheck: {
            /** Name */
            name: string;
            /**
             * Status
             * @enum {string}
             */
            status: "pass" | "fail";
            /** Message */
            message: string | null;
            /**
             * Lastcheck
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            lastCheck: string;
        };
        /**
         * StatusLogEntry
         * @description An entry of the application's event log. `source` is a component.
         */
        StatusLogEntry: {
            /**
             * Timestamp
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            timestamp: string;
            /**
             * Level
             * @enum {string}
             */
            level: "info" | "warn" | "error";
            /** Message */
            message: string;
            /** Source */
            source: string | null;
        };
        /**
         * StatusMetrics
         * @description Requests to an application's published components in the last minute.
         */
        StatusMetrics: {
            /** Requestspersecond */
            requestsPerSecond: number | null;
            /**
             * Responsetime
             * @description mean, in milliseconds
             */
            responseTime: number | null;
            /**
             * Errorrate
             * @description percent
             */
            errorRate: number | null;
        };
        /**
         * StepSpan
         * @description The time that a change spent in a step, such as "planning". `finished_at` is null during the step.
         */
        StepSpan: {
            /** Step */
            step: string;
            /**
             * Started At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            started_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * StoredSecret
         * @description A stored secret. `outdated_apps` run with an earlier value until their next deployment.
         */
        StoredSecret: {
            /**
             * Name
             * @example shop/api-key
             */
            name: string;
            /**
             * Outdated Apps
             * @example [
             *       "shop"
             *     ]
             */
            outdated_apps: string[];
        };
        /**
         * StoredStream
         * @description A file in a restic snapshot. `restic dump SNAPSHOT /PATH` prints it.
         */
        StoredStream: {
            /**
             * Snapshot
             * @example 4bba301e
             */
            snapshot: string;
            /** Path */
            path: string;
            /** Size Bytes */
            size_bytes: number;
            /** Sha256 */
            sha256: string;
        };
        /**
         * Task
         * @description A row of the queue.
         *
         *     Attributes:
         *         kind: Only the kind `task` is subject to `tasks.max_concurrent` and `tasks.timeout`.
         *         claim: Set exactly for the kind `claim`, which keeps only its last attempts.
         *         job: Set if it runs a scheduled job or a one-off command of an application.
         *         spec: As submitted, with the node's defaults filled in, and without `depends_on`.
         *         terms: Set for the kind `allocation`.
         *         dependencies: The IDs of the tasks that must succeed first.
         *         inputs: The stored files that `spec.inputs` stands for.
         *         index: Its position in an array, from 0.
         *         array_id: The ID of the first element of its array; empty if it is not part of one.
         *         gang: The IDs of all members of its gang, by rank; empty if it has none.
         *         victims: The work that has been preempted for its next attempt, which takes the list into its decision.
         *         fingerprint: A hash of the submission, which detects a reused idempotency key.
         *         message: Why it waits, or what currently hinders it.
         *         error: Why it did not succeed.
         *         exit_code: That of the last attempt, once the task has finished; null if no program exited.
         */
        Task: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /**
             * Kind
             * @default task
             * @enum {string}
             */
            kind: "task" | "claim" | "allocation";
            /**
             * Project
             * @default default
             */
            project: string;
            claim: components["schemas"]["ClaimState"] | null;
            job: components["schemas"]["JobRun"] | null;
            spec: components["schemas"]["TaskSpec"];
            terms: components["schemas"]["AllocationTerms"] | null;
            /**
             * Dependencies
             * @default []
             */
            dependencies: string[];
            /**
             * Inputs
             * @default []
             */
            inputs: components["schemas"]["ResolvedInput"][];
            /**
             * Index
             * @default 0
             */
            index: number;
            /**
             * Array Id
             * @default
             */
            array_id: string;
            /**
             * Gang
             * @default []
             */
            gang: string[];
            /**
             * Victims
             * @default []
             */
            victims: string[];
            /**
             * Fingerprint
             * @default
             */
            fingerprint: string;
            /** Actor */
            actor: string;
            /** State */
            state: ("blocked" | "queued" | "starting" | "running" | "skipped") | ("succeeded" | "failed" | "timed_out" | "stopped" | "lost");
            /**
             * Message
             * @default
             */
            message: string;
            error: components["schemas"]["TaskError"] | null;
            /** Exit Code */
            exit_code: number | null;
            /**
             * Is Stop Requested
             * @default false
             */
            is_stop_requested: boolean;
            /**
             * Attempts
             * @default []
             */
            attempts: components["schemas"]["TaskAttempt"][];
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Finished At */
            finished_at: string | null;
        };
        /**
         * TaskAttempt
         * @description One execution of a task on one provider.
         *
         *     `outcome` is stored as soon as it is decided, before the instance is stopped or removed. With `is_retained`, the
         *     instance stays until the task is removed. `deployed_at` is stored before the instance is requested, so an attempt
         *     without it has not run. `ports` are published on the provider's host while the attempt runs.
         *     `devices` are those that it was granted. `instance_id` is the provider's own ID, once the instance has started.
         *     `preemption` and `failed_member`, the ID of another member of its gang,
         *     say why it has to stop early. `gang_providers` has the provider of each member, by rank.
         */
        TaskAttempt: {
            /** Number */
            number: number;
            /** Provider Id */
            provider_id: string;
            /** Instance */
            instance: string;
            /**
             * Quote
             * @description The price per hour that the provider quoted for it.
             * @default 0
             */
            quote: number;
            /**
             * Instance Id
             * @default
             */
            instance_id: string;
            /**
             * Assigned At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            assigned_at: string;
            /** Deployed At */
            deployed_at: string | null;
            /** Started At */
            started_at: string | null;
            /** Finished At */
            finished_at: string | null;
            /** Outcome */
            outcome: ("succeeded" | "failed" | "timed_out" | "stopped" | "lost") | null;
            /** Exit Code */
            exit_code: number | null;
            error: components["schemas"]["TaskError"] | null;
            outputs: components["schemas"]["TaskOutputs"] | null;
            /**
             * Is Retained
             * @default false
             */
            is_retained: boolean;
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["PortBinding"][];
            /**
             * Devices
             * @default []
             */
            devices: components["schemas"]["DeviceGrant"][];
            preemption: components["schemas"]["Preemption"] | null;
            /** Failed Member */
            failed_member: string | null;
            /**
             * Gang Providers
             * @default []
             */
            gang_providers: string[];
        };
        /**
         * TaskError
         * @description Why an attempt or a task did not succeed. `code` is a stable error code.
         */
        TaskError: {
            /** Code */
            code: string;
            /** Message */
            message: string;
            /**
             * Where
             * @default
             */
            where: string;
            /**
             * Hint
             * @default
             */
            hint: string;
        };
        /**
         * TaskExplanation
         * @description The placements of a task, claim or allocation, newest first. `waiting` is set while it waits.
         */
        TaskExplanation: {
            /** Id */
            id: string;
            /**
             * Kind
             * @enum {string}
             */
            kind: "task" | "claim" | "allocation";
            /**
             * Name
             * @default
             */
            name: string;
            /** State */
            state: ("blocked" | "queued" | "starting" | "running" | "skipped") | ("succeeded" | "failed" | "timed_out" | "stopped" | "lost");
            /**
             * Placements
             * @default []
             */
            placements: components["schemas"]["PlacementRecord"][];
            waiting: components["schemas"]["WaitExplanation"] | null;
        };
        /**
         * TaskFile
         * @description A file or directory. `path` is relative, and empty only for the upload of a single file.
         */
        TaskFile: {
            /**
             * Path
             * @example results/summary.csv
             */
            path: string;
            /**
             * Type
             * @default file
             * @enum {string}
             */
            type: "file" | "directory";
            /**
             * Size Bytes
             * @default 0
             */
            size_bytes: number;
            /**
             * Is Executable
             * @default false
             */
            is_executable: boolean;
        };
        /**
         * TaskFileLimits
         * @description The most that the inputs of one task may hold, and likewise its outputs. Directories count as files.
         */
        TaskFileLimits: {
            /**
             * Max Bytes
             * @example 104857600
             */
            max_bytes: number;
            /** Max Files */
            max_files: number;
        };
        /**
         * TaskFileList
         * @description The files and directories that a task has written, sorted by path.
         */
        TaskFileList: {
            /** Files */
            files: components["schemas"]["TaskFile"][];
        };
        /**
         * TaskInput
         * @description A file or directory in a task's input directory.
         *
         *     Attributes:
         *         name: Its path there. If it is empty, the content of a directory goes into the input directory itself.
         *         upload: The ID of an upload.
         *         task: A task whose outputs are the input: a name in the same submission, or an ID. It becomes a dependency.
         *             Each element of an array gets a subdirectory that is named after its index.
         */
        TaskInput: {
            /**
             * Name
             * @default
             * @example data.csv
             */
            name: string;
            /** Upload */
            upload: string | null;
            /** Task */
            task: string | null;
        };
        /**
         * TaskList
         * @description List of tasks.
         */
        TaskList: {
            /** Tasks */
            tasks: components["schemas"]["Task"][];
        };
        /**
         * TaskLog
         * @description Lines of a task's output, oldest first.
         */
        TaskLog: {
            /** Lines */
            lines: components["schemas"]["TaskLogLine"][];
        };
        /**
         * TaskLogLine
         * @description A line of a task's output. `offset` is the size in bytes of the task's log up to and including this line.
         */
        TaskLogLine: {
            /** Offset */
            offset: number;
            /** Attempt */
            attempt: number;
            /**
             * Time
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            time: string;
            /**
             * Stream
             * @default stdout
             * @enum {string}
             */
            stream: "stdout" | "stderr";
            /** Text */
            text: string;
        };
        /**
         * TaskOutputs
         * @description The result of collecting an attempt's output directory. With `error`, nothing was kept.
         *
         *     `skipped` names the first of the entries that were left out: symbolic links, devices, pipes and unprintable names.
         */
        TaskOutputs: {
            /**
             * File Count
             * @default 0
             */
            file_count: number;
            /**
             * Size Bytes
             * @default 0
             */
            size_bytes: number;
            /**
             * Skipped Count
             * @default 0
             */
            skipped_count: number;
            /**
             * Skipped
             * @default []
             */
            skipped: string[];
            error: components["schemas"]["TaskError"] | null;
        };
        /**
         * TaskPage
         * @description A page of tasks. `counts` covers all pages, by state. Pass `next` as `before` to get the next page.
         */
        TaskPage: {
            /** Tasks */
            tasks: components["schemas"]["Task"][];
            /** Counts */
            counts: {
                [key: string]: number;
            };
            /** Next */
            next: string | null;
        };
        /**
         * TaskQueue
         * @description The queued tasks in the order in which they are served, followed by those that wait for dependencies.
         */
        TaskQueue: {
            /** Tasks */
            tasks: components["schemas"]["Task"][];
            /** Active */
            active: number;
            /** Max Concurrent */
            max_concurrent: number;
        };
        /**
         * TaskReservation
         * @description A task that is starting or running, and the capacity that it holds on its provider.
         */
        TaskReservation: {
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /** Task Id */
            task_id: string;
            /** Name */
            name: string | null;
            /** State */
            state: ("blocked" | "queued" | "starting" | "running" | "skipped") | ("succeeded" | "failed" | "timed_out" | "stopped" | "lost");
            resources: components["schemas"]["TaskResources"];
        };
        /**
         * TaskResources
         * @description A task's reservation and limits, in the units of `Resources`, and its bandwidth in bits per second.
         *
         *     Zero storage or bandwidth means no limit.
         */
        TaskResources: {
            /**
             * Cpu Millis
             * @default 1000
             */
            cpu_millis: number;
            /**
             * Memory Bytes
             * @default 268435456
             */
            memory_bytes: number;
            /**
             * Storage Bytes
             * @default 0
             */
            storage_bytes: number;
            /**
             * Gpu Millis
             * @default 0
             */
            gpu_millis: number;
            /**
             * Bandwidth Bps
             * @default 0
             */
            bandwidth_bps: number;
        };
        /**
         * TaskSpec
         * @description The description of a task.
         *
         *     Attributes:
         *         name: Names the task in listings, and in `depends_on` of the same submission.
         *         image: A container image, or the disk image of a virtual machine. A process has none.
         *         command: The argument vector. Empty selects the image's default.
         *         secrets: Environment variables whose values are stored secrets, as variable name to secret name.
         *         vm: Options of a virtual machine.
         *         ports: The ports of a virtual machine to publish. The attempt shows their host ports.
         *         devices: Which GPUs it accepts, and the other devices that it needs.
         *         allocation: The ID of an allocation in whose capacity it runs, instead of waiting in the queue.
         *         timeout_s: Limit on the run time of each attempt. Zero means none, and null selects `tasks.timeout`.
         *         retries: How often a failed attempt is repeated.
         *         priority: Higher priorities start first, and preempt lower ones if they do not fit otherwise.
         *         preemptible: Whether it may be stopped for a higher priority. The owner of a peer's provider always may.
         *         cleanup: Remove the instance when the task ends, rather than with the task. Null selects `tasks.cleanup`.
         *         count: Makes an array of this many tasks, each with its own `IARNET_TASK_INDEX`.
         *         gang: The elements of the array start together or not at all, and fail and are retried together.
         *         depends_on: Tasks that must succeed first: names in the same submission, or IDs.
         *         inputs: What the task finds in the directory `IARNET_INPUT_DIR`.
         *         outputs: Keep the files that the task leaves in the directory `IARNET_OUTPUT_DIR`.
         */
        TaskSpec: {
            /** Name */
            name: string | null;
            /**
             * Type
             * @default container
             * @enum {string}
             */
            type: "container" | "process" | "vm";
            /**
             * Image
             * @default
             * @example busybox:stable
             */
            image: string;
            /**
             * Command
             * @default []
             * @example [
             *       "echo",
             *       "hello"
             *     ]
             */
            command: string[];
            /** Entrypoint */
            entrypoint: string[] | null;
            /**
             * Env
             * @default {}
             */
            env: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets: {
                [key: string]: string;
            };
            /** Working Dir */
            working_dir: string | null;
            /** User */
            user: string | null;
            /**
             * @default {
             *       "cloud_init": ""
             *     }
             */
            vm: components["schemas"]["VmOptions"];
            /**
             * Ports
             * @default []
             */
            ports: components["schemas"]["ForwardedPort"][];
            /**
             * @default {
             *       "cpu_millis": 1000,
             *       "memory_bytes": 268435456,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0,
             *       "bandwidth_bps": 0
             *     }
             */
            resources: components["schemas"]["TaskResources"];
            /**
             * @default {
             *       "gpu_models": [],
             *       "gpu_memory_bytes": 0,
             *       "counts": {}
             *     }
             */
            devices: components["schemas"]["DeviceNeeds"];
            /**
             * @default {
             *       "providers": [],
             *       "regions": [],
             *       "labels": {},
             *       "spread": false,
             *       "affinity": [],
             *       "anti_affinity": [],
             *       "data": []
             *     }
             */
            placement: components["schemas"]["PlacementConstraints"];
            /** Allocation */
            allocation: string | null;
            /** Timeout S */
            timeout_s: number | null;
            /**
             * Stop Grace Period S
             * @default 10
             */
            stop_grace_period_s: number;
            /**
             * Retries
             * @default 0
             */
            retries: number;
            /**
             * Priority
             * @default 0
             */
            priority: number;
            /**
             * Preemptible
             * @default true
             */
            preemptible: boolean;
            /** Cleanup */
            cleanup: boolean | null;
            /**
             * Count
             * @default 1
             */
            count: number;
            /**
             * Gang
             * @default false
             */
            gang: boolean;
            /**
             * Depends On
             * @default []
             */
            depends_on: string[];
            /**
             * Inputs
             * @default []
             */
            inputs: components["schemas"]["TaskInput"][];
            /**
             * Outputs
             * @default false
             */
            outputs: boolean;
        };
        /**
         * TaskSubmission
         * @description Tasks that are accepted or refused together.
         */
        TaskSubmission: {
            /** Tasks */
            tasks: components["schemas"]["TaskSpecInput"][];
        };
        /**
         * TaskTemplate
         * @description A stored template. Its `parameters` are complete, and `actor` stored this version.
         */
        TaskTemplate: {
            /**
             * Description
             * @default
             */
            description: string;
            spec: components["schemas"]["TaskSpec"];
            /**
             * Parameters
             * @default {}
             */
            parameters: {
                [key: string]: string | null;
            };
            /**
             * Name
             * @example web
             */
            name: string;
            /**
             * Project
             * @default default
             * @example vision
             */
            project: string;
            /** Actor */
            actor: string;
            /**
             * Updated At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            updated_at: string;
        };
        /**
         * TaskTemplateDefinition
         * @description A task spec whose command and environment values may contain placeholders such as `{{name}}`.
         *
         *     `parameters` maps each placeholder's name to its default. A parameter that is null or not listed is required.
         */
        TaskTemplateDefinition: {
            /**
             * Description
             * @default
             */
            description?: string;
            spec: components["schemas"]["TaskSpecInput"];
            /**
             * Parameters
             * @default {}
             */
            parameters?: {
                [key: string]: string | null;
            };
        };
        /**
         * TaskTemplateList
         * @description List of task templates.
         */
        TaskTemplateList: {
            /** Templates */
            templates: components["schemas"]["TaskTemplate"][];
        };
        /**
         * TaskUpload
         * @description An uploaded file or directory. It is kept until `expires_at`, and for as long as a task refers to it.
         */
        TaskUpload: {
            /** Id */
            id: string;
            /**
             * Type
             * @enum {string}
             */
            type: "file" | "directory";
            /**
             * Size Bytes
             * @example 2048
             */
            size_bytes: number;
            /** File Count */
            file_count: number;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * TaskUsage
         * @description The current usage of a running task, and the `resources` that it has reserved.
         */
        TaskUsage: {
            /**
             * Id
             * @example 3f9a1c07be52
             */
            id: string;
            /** Name */
            name: string | null;
            /**
             * Type
             * @enum {string}
             */
            type: "container" | "process" | "vm";
            /** Provider Id */
            provider_id: string;
            /** Uptime S */
            uptime_s: number;
            resources: components["schemas"]["TaskResources"];
            usage: components["schemas"]["Usage"];
        };
        /**
         * TaskUsageList
         * @description The current usage of the running tasks, newest first.
         */
        TaskUsageList: {
            /** Tasks */
            tasks: components["schemas"]["TaskUsage"][];
        };
        /**
         * TemporalLink
         * @description A link that signs a browser in to Temporal's web UI. It contains a key, so keep it secret.
         */
        TemporalLink: {
            /**
             * Url
             * @example http://localhost:8233/iarnet-sign-in#key=KEY
             */
            url: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * TemporalLinkRequest
         * @description The page to open: a run, without `run_id` the workflow's latest run, and without both the list of workflows.
         * @example {
         *       "workflow_id": "change.shop"
         *     }
         */
        TemporalLinkRequest: {
            /**
             * Workflow Id
             * @default
             */
            workflow_id?: string;
            /**
             * Run Id
             * @default
             */
            run_id?: string;
        };
        /**
         * TemporalProfile
         * @description The settings of a Temporal client. It must use TLS if the API does.
         */
        TemporalProfile: {
            /**
             * Address
             * @example localhost:7233
             */
            address: string;
            /**
             * Namespace
             * @example iarnet
             */
            namespace: string;
            /**
             * Api Key
             * @example iarnet_temporal_KEY
             */
            api_key: string;
            /**
             * Expires At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            expires_at: string;
        };
        /**
         * ThresholdCondition
         * @description A metric is greater than `above`, or less than `below`. Exactly one of them is set.
         */
        ThresholdCondition: {
            /**
             * For S
             * @description How long the condition must hold before the alert fires.
             * @default 0
             */
            for_s: number;
            /**
             * Keep Firing S
             * @description How long it must be over before the alert resolves.
             * @default 60
             */
            keep_firing_s: number;
            /**
             * Type
             * @constant
             */
            type: "threshold";
            /**
             * Metric
             * @enum {string}
             */
            metric: "cpu_millis" | "memory_bytes" | "received_bytes_per_s" | "sent_bytes_per_s" | "requests_per_s" | "error_share" | "mean_s" | "p95_s" | "memory_percent" | "down_replicas" | "certificate_days_left" | "receiver_failures" | "disk_percent" | "host_cpu_percent" | "host_memory_percent" | "peer_down" | "provider_down" | "controller_failing";
            /** Above */
            above: number | null;
            /** Below */
            below: number | null;
        };
        /**
         * Throughput
         * @description Network traffic: rates since the previous measurement, and totals since the counters were last reset.
         */
        Throughput: {
            /** Received Bytes Per S */
            received_bytes_per_s: number;
            /** Sent Bytes Per S */
            sent_bytes_per_s: number;
            /** Received Bytes */
            received_bytes: number;
            /** Sent Bytes */
            sent_bytes: number;
        };
        /**
         * Timeline
         * @description The steps and operations that a change has started.
         *
         *     `attempt` counts its plans. It plans again when a peer refuses, or a component listens on an unexpected port.
         */
        Timeline: {
            /**
             * Steps
             * @default []
             */
            steps: components["schemas"]["StepSpan"][];
            /**
             * Operations
             * @default []
             */
            operations: components["schemas"]["OperationSpan"][];
            /**
             * Attempt
             * @default 0
             */
            attempt: number;
        };
        /**
         * TokenPair
         * @description The tokens of a session, named as in RFC 6749. `expires_in` is the access token's lifetime in seconds.
         *
         *     A refresh token works once. Using it again revokes the session, so clients that share one must take turns.
         */
        TokenPair: {
            /**
             * Access Token
             * @example eyJhbGciOiJIUzI1NiJ9.e30.c2lnbmF0dXJl
             */
            access_token: string;
            /**
             * Token Type
             * @default Bearer
             * @constant
             */
            token_type: "Bearer";
            /**
             * Expires In
             * @example 900
             */
            expires_in: number;
            /**
             * Refresh Token
             * @example iarnet_refresh_0123456789abcdef_c2VjcmV0
             */
            refresh_token: string;
            /**
             * Username
             * @example ada
             */
            username: string;
        };
        /**
         * TokenScope
         * @description The most that an API token may do. Its owner's current permissions limit it too.
         *
         *     Attributes:
         *         projects: Null for all projects, and for the node.
         *         role: Allows this role's actions. Without `role` and `actions`, all actions are allowed.
         *         actions: Allows these actions.
         */
        TokenScope: {
            /** Projects */
            projects: string[] | null;
            /** Role */
            role: ("viewer" | "deployer" | "operator" | "administrator") | null;
            /**
             * Actions
             * @default []
             */
            actions: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
        };
        /**
         * Topology
         * @description The network as seen from the node `observer`, which has a link to each live peer.
         */
        Topology: {
            /** Observer */
            observer: string;
            /** Nodes */
            nodes: components["schemas"]["TopologyNode"][];
            /** Links */
            links: components["schemas"]["TopologyLink"][];
        };
        /**
         * TopologyLink
         * @description The path between two nodes, by ID. `rtt_s` is the last measured round-trip time, or null.
         */
        TopologyLink: {
            /** Source */
            source: string;
            /** Target */
            target: string;
            /** Is Connected */
            is_connected: boolean;
            /**
             * Rtt S
             * @example 0.0014
             */
            rtt_s: number | null;
        };
        /**
         * TopologyNode
         * @description A node of the topology.
         */
        TopologyNode: {
            /** Id */
            id: string;
            /**
             * Name
             * @example rack-2
             */
            name: string;
            /** Address */
            address: string;
            /** Region */
            region: string;
            /** Datacenter */
            datacenter: string;
            /**
             * Status
             * @enum {string}
             */
            status: "alive" | "suspect" | "dead" | "left" | "revoked";
            /** Verified */
            verified: boolean;
        };
        /**
         * Ulimit
         * @description Soft and hard value of a ulimit. -1 means unlimited.
         */
        Ulimit: {
            /** Soft */
            soft: number;
            /** Hard */
            hard: number;
        };
        /**
         * UnsetVariable
         * @description A required variable without a value. `component` is null for a variable of a Compose file.
         */
        UnsetVariable: {
            /**
             * Name
             * @example API_KEY
             */
            name: string;
            /** Component */
            component: string | null;
            /**
             * Location
             * @default
             * @example api/main.py:12
             */
            location: string;
            /**
             * Message
             * @default
             */
            message: string;
        };
        /**
         * UpdateResourceBody
         * @description The settings to change. Without any, the resource is deployed again with its current ones.
         * @example {
         *       "config": {
         *         "memory": "2Gi"
         *       }
         *     }
         */
        UpdateResourceBody: {
            /**
             * Config
             * @default {}
             */
            config?: {
                [key: string]: boolean | number | string;
            };
        };
        /**
         * Usage
         * @description Resource usage and traffic, averaged over an interval. A field is null if it was not measured.
         *
         *     `cpu_millis` is in thousandths of a core. `error_share` (0 to 1) and the latencies are null without requests. When
         *     intervals or components are combined, `p95_s` is the mean of their percentiles, weighted by requests.
         */
        Usage: {
            /** Cpu Millis */
            cpu_millis: number | null;
            /** Memory Bytes */
            memory_bytes: number | null;
            /** Received Bytes Per S */
            received_bytes_per_s: number | null;
            /** Sent Bytes Per S */
            sent_bytes_per_s: number | null;
            /** Requests Per S */
            requests_per_s: number | null;
            /** Error Share */
            error_share: number | null;
            /** Mean S */
            mean_s: number | null;
            /** P95 S */
            p95_s: number | null;
        };
        /**
         * UsageHistory
         * @description Mean usage in consecutive steps of `step_s` seconds. `times` are their starts, in Unix time.
         */
        UsageHistory: {
            /** Step S */
            step_s: number;
            /** Times */
            times: number[];
            /** Series */
            series: components["schemas"]["UsageSeries"][];
        };
        /**
         * UsageSeries
         * @description The history of a component, one of its replicas, or a provider's `machine` or `applications`.
         *
         *     Each metric (see `Usage`) has one value for each of the history's `times`, with null for a gap. The metric itself
         *     is null if it was never measured in the range.
         */
        UsageSeries: {
            /**
             * Name
             * @example web
             */
            name: string;
            /** Replica */
            replica: number | null;
            /** Cpu Millis */
            cpu_millis: (number | null)[] | null;
            /** Memory Bytes */
            memory_bytes: (number | null)[] | null;
            /** Received Bytes Per S */
            received_bytes_per_s: (number | null)[] | null;
            /** Sent Bytes Per S */
            sent_bytes_per_s: (number | null)[] | null;
            /** Requests Per S */
            requests_per_s: (number | null)[] | null;
            /** Error Share */
            error_share: (number | null)[] | null;
            /** Mean S */
            mean_s: (number | null)[] | null;
            /** P95 S */
            p95_s: (number | null)[] | null;
        };
        /**
         * User
         * @description A person or a service account.
         *
         *     Attributes:
         *         issuer: The identity provider of a single sign-on user; null for a local user.
         *         subject: The user's ID at that provider.
         *         groups: The provider's groups as of the last sign-in, or those that an administrator gave a local user.
         */
        User: {
            /**
             * Name
             * @example ada
             */
            name: string;
            /** Issuer */
            issuer: string | null;
            /** Subject */
            subject: string | null;
            /**
             * Groups
             * @default []
             * @example [
             *       "robotics"
             *     ]
             */
            groups: string[];
            /**
             * Has Password
             * @default false
             */
            has_password: boolean;
            /**
             * Disabled
             * @default false
             */
            disabled: boolean;
            /**
             * Created At
             * Format: date-time
             * @example 2026-12-24T18:00:00Z
             */
            created_at: string;
            /** Signed In At */
            signed_in_at: string | null;
        };
        /**
         * UserBody
         * @description A local user. Without a password, it is a service account, which can use only API tokens.
         */
        UserBody: {
            /**
             * Name
             * @example ada
             */
            name: string;
            /**
             * Password
             * @example correct-horse-battery
             */
            password?: string | null;
            /**
             * Groups
             * @default []
             * @example [
             *       "robotics"
             *     ]
             */
            groups?: string[];
        };
        /**
         * UserList
         * @description Local and single sign-on users.
         */
        UserList: {
            /** Users */
            users: components["schemas"]["User"][];
        };
        /**
         * UserPatch
         * @description The fields to change. `groups` replaces the groups of a local user.
         */
        UserPatch: {
            /** Disabled */
            disabled?: boolean | null;
            /**
             * Groups
             * @example [
             *       "robotics"
             *     ]
             */
            groups?: string[] | null;
        };
        /**
         * Variable
         * @description An environment variable. `component` is null for an application variable, and `value` is null for a secret.
         *
         *     `state` compares it with the current revision: `pending` if the next deployment sets or changes it, and `removing`
         *     if the next deployment removes it. `inherited` is present if an environment has it from its parent.
         */
        Variable: {
            /**
             * Name
             * @example LOG_LEVEL
             */
            name: string;
            /** Component */
            component: string | null;
            /**
             * Value
             * @example debug
             */
            value: string | null;
            /** Secret */
            secret: boolean;
            /**
             * State
             * @enum {string}
             */
            state: "applied" | "pending" | "removing";
            /**
             * Inherited
             * @default false
             */
            inherited: boolean;
        };
        /**
         * VariableList
         * @description List of an application's variables.
         */
        VariableList: {
            /** Variables */
            variables: components["schemas"]["Variable"][];
        };
        /**
         * VariablesBody
         * @description Application variables. The values in `secret_env` are stored encrypted and never returned.
         */
        VariablesBody: {
            /**
             * Env
             * @default {}
             * @example {
             *       "LOG_LEVEL": "debug"
             *     }
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secret Env
             * @default {}
             * @example {
             *       "DB_PASSWORD": "correct-horse"
             *     }
             */
            secret_env?: {
                [key: string]: string;
            };
            /**
             * Compose Files
             * @description Compose files to merge, in order, relative to the application's directory. Sets `COMPOSE_FILE`.
             * @default []
             */
            compose_files?: string[];
        };
        /**
         * VerifyAuditBody
         * @description A checkpoint that the log must contain. Without one, the removal of the newest records is not detected.
         */
        VerifyAuditBody: {
            checkpoint?: components["schemas"]["AuditCheckpointInput"] | null;
        };
        /**
         * VmOptions
         * @description How a guest is configured and started.
         *
         *     Attributes:
         *         cloud_init: User data for cloud-init, either a `#cloud-config` document or a script. It is stored with the
         *             task in plain text, and applied before the task's command runs.
         *         boot_timeout_s: The time within which cloud-init must start in the guest. Zero means no limit, which a guest
         *             without cloud-init needs, and null selects `tasks.vm.boot_timeout`.
         */
        VmOptions: {
            /**
             * Cloud Init
             * @default
             */
            cloud_init: string;
            /** Boot Timeout S */
            boot_timeout_s: number | null;
        };
        /**
         * Volume
         * @description A named directory that outlives its instances.
         *
         *     `name` is unique within the component. `owner_component` is set if the volume belongs to another component.
         *
         *     `seed` is set if the volume replaces a writable bind mount: the image's directory or single file at `path` is
         *     merged into it before an instance starts. With `concurrent`, an instance and its successor may use it at the same
         *     time. Planning sets `key` if the data is stored under an earlier name (see `iarnet.models.volume`).
         */
        Volume: {
            /**
             * Name
             * @example web
             */
            name: string;
            /** Path */
            path: string;
            /**
             * Read Only
             * @default false
             */
            read_only: boolean;
            /** Owner Component */
            owner_component: string | null;
            /** Seed */
            seed: ("directory" | "file") | null;
            /**
             * Concurrent
             * @default false
             */
            concurrent: boolean;
            /** Key */
            key: string | null;
        };
        /**
         * VolumeChecksum
         * @description The checksum of volumes, with the number and the total length of their regular files.
         */
        VolumeChecksum: {
            /** Sha256 */
            sha256: string;
            /** Files */
            files: number;
            /** Size Bytes */
            size_bytes: number;
        };
        /**
         * VolumeConfirmation
         * @description The location of a component's data.
         */
        VolumeConfirmation: {
            /**
             * Component
             * @example db
             */
            component: string;
            /**
             * Provider
             * @description The provider that the volumes have moved to, if any.
             * @default
             */
            provider?: string;
        };
        /**
         * VolumeCreation
         * @description The directories of a component that become volumes.
         */
        VolumeCreation: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Directories
             * @example [
             *       "/app/uploads"
             *     ]
             */
            directories: string[];
        };
        /**
         * VolumeList
         * @description List of volumes.
         */
        VolumeList: {
            /** Volumes */
            volumes: components["schemas"]["VolumeView"][];
        };
        /**
         * VolumeLocation
         * @description One of an application's volumes on a provider.
         */
        VolumeLocation: {
            /** Provider Id */
            provider_id: string;
            /** Key */
            key: string;
        };
        /**
         * VolumeRecord
         * @description The location of a volume. `epoch` is that of the newest instance that mounted it, or 0 if unknown.
         *
         *     With `is_unconfirmed`, the location comes from a node's backup, and the volume may have moved since.
         */
        VolumeRecord: {
            /** App */
            app: string;
            /** Key */
            key: string;
            /** Provider Id */
            provider_id: string;
            /**
             * Epoch
             * @default 0
             */
            epoch: number;
            /**
             * Is Unconfirmed
             * @default false
             */
            is_unconfirmed: boolean;
        };
        /**
         * VolumeView
         * @description A volume on a provider.
         *
         *     - `in-use`: an instance mounts it.
         *     - `idle`: no instance mounts it now, but the application will when it starts.
         *     - `orphaned`: its application, component, replica or mount no longer exists.
         */
        VolumeView: {
            /**
             * Name
             * @description `APP/COMPONENT/VOLUME`.
             * @example shop/db/data
             */
            name: string;
            /**
             * App
             * @example shop
             */
            app: string;
            /**
             * Component
             * @example db
             */
            component: string;
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /**
             * State
             * @enum {string}
             */
            state: "in-use" | "idle" | "orphaned";
            /**
             * Size Bytes
             * @description Null if the provider did not report it.
             */
            size_bytes: number | null;
        };
        /**
         * WaitExplanation
         * @description Why work has not started, computed from the present state.
         *
         *     Attributes:
         *         position: Its place in the queue, from 1. Null if it is not in the queue yet.
         *         ahead: The first of the entries that are served before it.
         *         rejections: Why each of the closest providers does not take it.
         *         remedies: Sentences that say what would let it start.
         */
        WaitExplanation: {
            /** Reason */
            reason: string;
            /** Position */
            position: number | null;
            /**
             * Queue Length
             * @default 0
             */
            queue_length: number;
            /**
             * Ahead
             * @default []
             */
            ahead: components["schemas"]["QueueEntry"][];
            /**
             * Rejections
             * @default []
             */
            rejections: components["schemas"]["ProviderRejection"][];
            /**
             * Remedies
             * @default []
             */
            remedies: string[];
        };
        /**
         * Workload
         * @description The instances of one component on one provider. Completed jobs are not counted.
         */
        Workload: {
            /**
             * Provider Id
             * @example local-docker
             */
            provider_id: string;
            /** App */
            app: string;
            /** Component */
            component: string;
            /** Instances */
            instances: number;
            /** Running */
            running: number;
        };
        /**
         * WorkloadList
         * @description The components of applications, sorted by provider, application and name, and the tasks, newest first.
         */
        WorkloadList: {
            /** Workloads */
            workloads: components["schemas"]["Workload"][];
            /** Tasks */
            tasks: components["schemas"]["TaskReservation"][];
        };
        /**
         * ProblemDetails
         * @description Error response. `code` is stable, `where` names the affected object, `log` is the log tail of a failure.
         */
        ProblemDetails: {
            /**
             * Type
             * @example urn:iarnet:error:NotFound
             */
            type: string;
            /**
             * Title
             * @example Not Found
             */
            title: string;
            /**
             * Status
             * @example 404
             */
            status: number;
            /**
             * Detail
             * @example Application 'shop' not found.
             */
            detail: string;
            /**
             * Code
             * @example NotFound
             */
            code: string;
            /**
             * Hint
             * @default
             */
            hint: string;
            /**
             * Where
             * @default
             */
            where: string;
            /**
             * Component
             * @default
             */
            component: string;
            /**
             * Log
             * @default []
             */
            log: string[];
        };
        /**
         * CompatClaimSpec
         * @description An image and a number of GPUs, which may be a fraction of one.
         */
        CompatClaimSpecInput: {
            /**
             * Ports
             * @default []
             */
            ports?: components["schemas"]["ClaimPortInput"][];
            /** Ttl S */
            ttl_s?: number | null;
            /** Idle Timeout S */
            idle_timeout_s?: number | null;
            /**
             * Image
             * @example busybox:stable
             */
            image: string;
            /**
             * Gpucount
             * @default 0
             */
            gpuCount?: number;
            /**
             * Command
             * @default []
             */
            command?: string[];
            /**
             * Env
             * @default {}
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Cpu
             * @description cores
             * @default 1
             */
            cpu?: number;
            /**
             * Memory
             * @description MiB
             * @default 256
             */
            memory?: number;
        };
        /**
         * ClaimPort
         * @description A TCP port of the container that the claim's own node forwards, wherever the container runs.
         *
         *     Attributes:
         *         host_port: The port on the node. Null allocates one, which the claim then keeps.
         *         host_ip: `0.0.0.0` listens on `docker.publish_address`. Nothing authenticates those who connect.
         */
        ClaimPortInput: {
            /**
             * Port
             * @example 8888
             */
            port: number;
            /** Host Port */
            host_port?: number | null;
            /**
             * Host Ip
             * @default 127.0.0.1
             * @enum {string}
             */
            host_ip?: "127.0.0.1" | "0.0.0.0";
        };
        /**
         * RouteBackend
         * @description The target of a route: a component of the same app, optionally restricted to one `revision`.
         *
         *     `port` 0 selects the component's first port. `weight` is relative to the route's other backends.
         */
        RouteBackendInput: {
            /**
             * Component
             * @example web
             */
            component: string;
            /**
             * Port
             * @default 0
             */
            port?: number;
            /** Revision */
            revision?: number | null;
            /**
             * Weight
             * @default 100
             */
            weight?: number;
        };
        /**
         * CircuitBreaker
         * @description The limits beyond which the gateway refuses calls.
         *
         *     Calls beyond `max_requests` at a time fail at once. After `failures` consecutive timeouts, failed connections or
         *     responses with 502, 503 or 504, an endpoint gets no calls for `open_s` seconds.
         */
        CircuitBreakerInput: {
            /**
             * Max Requests
             * @default 1024
             */
            max_requests?: number;
            /**
             * Failures
             * @default 5
             */
            failures?: number;
            /**
             * Open S
             * @default 10
             */
            open_s?: number;
        };
        /**
         * DeclaredResources
         * @description The resources that an external service says it uses. They are listed, not reserved.
         */
        DeclaredResourcesInput: {
            /**
             * Cpu
             * @example 2
             */
            cpu?: string | null;
            /**
             * Memory
             * @example 4Gi
             */
            memory?: string | null;
            /**
             * Gpu
             * @example 1
             */
            gpu?: string | null;
            /**
             * Storage
             * @example 100Gi
             */
            storage?: string | null;
        };
        JsonValueInput: unknown;
        /**
         * ThresholdCondition
         * @description A metric is greater than `above`, or less than `below`. Exactly one of them is set.
         */
        ThresholdConditionInput: {
            /**
             * For S
             * @description How long the condition must hold before the alert fires.
             * @default 0
             */
            for_s?: number;
            /**
             * Keep Firing S
             * @description How long it must be over before the alert resolves.
             * @default 60
             */
            keep_firing_s?: number;
            /**
             * Type
             * @constant
             */
            type: "threshold";
            /**
             * Metric
             * @enum {string}
             */
            metric: "cpu_millis" | "memory_bytes" | "received_bytes_per_s" | "sent_bytes_per_s" | "requests_per_s" | "error_share" | "mean_s" | "p95_s" | "memory_percent" | "down_replicas" | "certificate_days_left" | "receiver_failures" | "disk_percent" | "host_cpu_percent" | "host_memory_percent" | "peer_down" | "provider_down" | "controller_failing";
            /** Above */
            above?: number | null;
            /** Below */
            below?: number | null;
        };
        /**
         * AnomalyCondition
         * @description A metric differs from its own history by more than `deviations` robust standard deviations.
         */
        AnomalyConditionInput: {
            /**
             * For S
             * @description How long the condition must hold before the alert fires.
             * @default 0
             */
            for_s?: number;
            /**
             * Keep Firing S
             * @description How long it must be over before the alert resolves.
             * @default 60
             */
            keep_firing_s?: number;
            /**
             * Type
             * @constant
             */
            type: "anomaly";
            /**
             * Metric
             * @enum {string}
             */
            metric: "cpu_millis" | "memory_bytes" | "received_bytes_per_s" | "sent_bytes_per_s" | "requests_per_s" | "error_share" | "mean_s" | "p95_s";
            /**
             * Direction
             * @default both
             * @enum {string}
             */
            direction?: "above" | "below" | "both";
            /**
             * Deviations
             * @default 4
             */
            deviations?: number;
        };
        /**
         * EventCondition
         * @description An event has a kind that matches one of the patterns, in which `*` stands for any text.
         */
        EventConditionInput: {
            /**
             * Type
             * @constant
             */
            type: "event";
            /** Events */
            events: string[];
            /**
             * Resolved By
             * @default []
             */
            resolved_by?: string[];
            /**
             * Expires After S
             * @description Resolve this long after the latest event. By default one hour, or never with `resolved_by`.
             */
            expires_after_s?: number | null;
        };
        /**
         * Retention
         * @description Which scheduled backups to keep: the newest `last`, and the newest of each of the latest periods with one.
         */
        RetentionInput: {
            /**
             * Last
             * @default 3
             */
            last?: number;
            /**
             * Daily
             * @default 7
             */
            daily?: number;
            /**
             * Weekly
             * @default 4
             */
            weekly?: number;
            /**
             * Monthly
             * @default 0
             */
            monthly?: number;
        };
        /**
         * ScalingPolicy
         * @description The bounds of a component's replicas, and the load per replica to maintain. The highest demand wins.
         *
         *     Attributes:
         *         cpu_percent: The target CPU usage, relative to the component's `cpu`.
         *         memory_percent: The target memory usage, relative to the component's `memory`.
         *         requests_per_s: The target rate of requests, or of connections for a TCP port.
         *         scale_up_window_s: How long a higher demand must last before replicas are added.
         *         scale_down_window_s: How long a lower demand must last before replicas are removed.
         *         predictive: Also provide for the increase of CPU usage and requests that came at this time yesterday.
         */
        ScalingPolicyInput: {
            /**
             * Min Replicas
             * @default 1
             */
            min_replicas?: number;
            /** Max Replicas */
            max_replicas: number;
            /** Cpu Percent */
            cpu_percent?: number | null;
            /** Memory Percent */
            memory_percent?: number | null;
            /** Requests Per S */
            requests_per_s?: number | null;
            /**
             * Scale Up Window S
             * @default 0
             */
            scale_up_window_s?: number;
            /**
             * Scale Down Window S
             * @default 300
             */
            scale_down_window_s?: number;
            /**
             * Schedules
             * @default []
             */
            schedules?: components["schemas"]["ScalingScheduleInput"][];
            /**
             * Predictive
             * @default false
             */
            predictive?: boolean;
        };
        /**
         * ScalingSchedule
         * @description A recurring period with a higher minimum. It begins whenever `cron` matches, and lasts `duration_s`.
         */
        ScalingScheduleInput: {
            /**
             * Cron
             * @example 0 8 * * 1-5
             */
            cron: string;
            /**
             * Duration S
             * @example 36000
             */
            duration_s: number;
            /** Min Replicas */
            min_replicas: number;
            /**
             * Timezone
             * @default UTC
             */
            timezone?: string;
        };
        /**
         * PreviewPolicy
         * @description How an application's previews are created.
         *
         *     Attributes:
         *         pull_requests: Create a preview for each pull request that does not come from a fork.
         *         branches: Create a preview for each push to a branch that matches one of these patterns.
         *         domain: The parent domain of the previews' host names.
         *         certificate: How their TLS certificates are issued. With `none`, they are served over HTTP.
         *         ttl_s: Seconds from the last push until a preview is deleted with its data.
         *         limit: The most previews that exist at a time.
         *         inherit_from: The environment whose settings a preview inherits. Null selects the base application.
         *         inherit_secrets: The names of the secret variables and files that it inherits too.
         *         databases: What it gets in place of each resource that is bound to that environment: nothing, an empty
         *             resource of its own, or one with the data of the latest backup.
         */
        PreviewPolicyInput: {
            /**
             * Pull Requests
             * @default false
             */
            pull_requests?: boolean;
            /**
             * Branches
             * @default []
             * @example [
             *       "feature/*"
             *     ]
             */
            branches?: string[];
            /**
             * Domain
             * @default localhost
             * @example preview.example.org
             */
            domain?: string;
            /**
             * Certificate
             * @default internal
             * @enum {string}
             */
            certificate?: "internal" | "acme" | "none";
            /**
             * Ttl S
             * @default 259200
             * @example 259200
             */
            ttl_s?: number;
            /**
             * Limit
             * @default 5
             */
            limit?: number;
            /**
             * Inherit From
             * @example shop-staging
             */
            inherit_from?: string | null;
            /**
             * Inherit Secrets
             * @default []
             * @example [
             *       "SENTRY_DSN"
             *     ]
             */
            inherit_secrets?: string[];
            /**
             * Databases
             * @default none
             * @enum {string}
             */
            databases?: "none" | "empty" | "backup";
        };
        /**
         * ProviderRegistration
         * @description Connection details of a provider. It is stored with the names of secrets, never with their values.
         *
         *     For Docker, use `tcp://host:2376` with `config.ca_cert`, `config.client_cert` and the secret `client_key`, or
         *     `ssh://user@host` with the secret `ssh_key`, which is also the way to a machine of the type `vm`. For Kubernetes,
         *     use the secret `kubeconfig`, or `https://host:6443` with the secret `token`, or `config.in_cluster`. A credential
         *     that is submitted in `config` is moved to a secret.
         */
        ProviderRegistrationInput: {
            /**
             * Id
             * @example rack-2
             */
            id: string;
            /** Name */
            name: string;
            /**
             * Type
             * @enum {string}
             */
            type: "docker" | "kubernetes" | "process" | "qemu" | "vm" | "peer" | "memory";
            /**
             * Url
             * @default
             * @example ssh://me@rack-2
             */
            url?: string;
            /**
             * Description
             * @default
             */
            description?: string;
            /**
             * Location
             * @default
             */
            location?: string;
            /**
             * Origin
             * @default external
             * @enum {string}
             */
            origin?: "internal" | "external" | "discovered";
            /**
             * Config
             * @default {}
             */
            config?: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets?: {
                [key: string]: string;
            };
            /**
             * Labels
             * @default {}
             */
            labels?: {
                [key: string]: string;
            };
            /**
             * @default {
             *       "weight": 1,
             *       "performance": 1,
             *       "core_price": 0,
             *       "memory_price": 0,
             *       "gpu_price": 0,
             *       "datasets": []
             *     }
             */
            attributes?: components["schemas"]["ProviderAttributesInput"];
            limits?: components["schemas"]["ProviderLimitsInput"] | null;
        };
        /**
         * ProviderAttributes
         * @description A provider's declared attributes. Nothing is measured, and all nodes must use the same currency.
         */
        ProviderAttributesInput: {
            /**
             * Weight
             * @description share of the work under the policy `weighted`
             * @default 1
             */
            weight?: number;
            /**
             * Performance
             * @description speed, relative to other providers
             * @default 1
             */
            performance?: number;
            /**
             * Core Watts
             * @description power that a busy core draws
             */
            core_watts?: number | null;
            /**
             * Gpu Watts
             * @description power that a busy GPU draws
             */
            gpu_watts?: number | null;
            /**
             * Latitude
             * @description degrees north
             */
            latitude?: number | null;
            /**
             * Longitude
             * @description degrees east
             */
            longitude?: number | null;
            /**
             * Core Price
             * @description price of a core for an hour
             * @default 0
             */
            core_price?: number;
            /**
             * Memory Price
             * @description price of a GiB of memory for an hour
             * @default 0
             */
            memory_price?: number;
            /**
             * Gpu Price
             * @description price of a GPU for an hour
             * @default 0
             */
            gpu_price?: number;
            /**
             * Datasets
             * @description names of the data that is close to the provider, for `placement.data`
             * @default []
             */
            datasets?: string[];
        };
        /**
         * ProviderLimits
         * @description The most that all applications together may reserve on a provider, in the units of `Resources`.
         *
         *     Null means no limit.
         */
        ProviderLimitsInput: {
            /**
             * Cpu Millis
             * @example 4000
             */
            cpu_millis?: number | null;
            /**
             * Memory Bytes
             * @example 8589934592
             */
            memory_bytes?: number | null;
            /** Storage Bytes */
            storage_bytes?: number | null;
            /** Gpu Millis */
            gpu_millis?: number | null;
        };
        /**
         * TokenScope
         * @description The most that an API token may do. Its owner's current permissions limit it too.
         *
         *     Attributes:
         *         projects: Null for all projects, and for the node.
         *         role: Allows this role's actions. Without `role` and `actions`, all actions are allowed.
         *         actions: Allows these actions.
         */
        TokenScopeInput: {
            /** Projects */
            projects: string[] | null;
            /** Role */
            role?: ("viewer" | "deployer" | "operator" | "administrator") | null;
            /**
             * Actions
             * @default []
             */
            actions?: ("account.manage" | "account.read" | "alert.manage" | "alert.read" | "alert.silence" | "analysis.run" | "app.add_capabilities" | "app.adopt" | "app.configure" | "app.create" | "app.delete" | "app.deploy" | "app.discard" | "app.exec" | "app.move" | "app.operate" | "app.read" | "audit.read" | "audit.verify" | "backup.create" | "backup.manage" | "backup.manage_targets" | "backup.read" | "backup.restore" | "binding.manage" | "binding.read" | "code.read" | "code.write" | "cost.read" | "docs.read" | "firewall.read" | "firewall.write" | "group.manage" | "group.read" | "lease.manage" | "lease.read" | "logs.read" | "network.invite" | "network.manage" | "network.read" | "node.attach_resources" | "node.impersonate" | "node.manage_secrets" | "node.notify_private" | "node.prune" | "node.read" | "node.read_files" | "node.read_logs" | "node.store_backups" | "peer.manage" | "peer.read" | "placement.simulate" | "project.configure" | "project.manage" | "project.read" | "provider.manage" | "provider.read" | "quota.manage" | "quota.read" | "registry.manage" | "registry.read" | "resource.bind" | "resource.configure" | "resource.create" | "resource.delete" | "resource.read" | "resource.rotate" | "role.read" | "run.read" | "run.replay" | "secret.list" | "secret.write" | "service.call" | "service.expose" | "service.read" | "service.register" | "service.register_private" | "service.renew" | "service_config.read" | "service_config.write" | "signing_key.rotate" | "task.manage" | "task.read" | "task.run" | "task.run_process" | "temporal.access" | "traffic.read" | "traffic.write" | "user.manage" | "user.read" | "volume.delete" | "volume.read")[];
        };
        /**
         * PlacementConstraints
         * @description Restrictions and preferences for where a workload runs. An empty field restricts nothing.
         *
         *     A provider must be one of `providers`, be in one of `regions` and in the `pool`, and have all `labels`.
         *
         *     Attributes:
         *         group: Use only the providers of this group's members. Queued work also starts in the order of its leader.
         *         spread: Distribute the replicas, or the tasks of an array, evenly over failure domains. True means `node`.
         *         policy: Replaces the node's policy.
         *         max_price: The most that one instance may cost per hour. Without `policy`, the lowest quote wins.
         *         affinity: Prefer providers with these labels (`KEY=VALUE`), and nodes that run these workloads (the name or
         *             ID of a task, `APP` or `APP/COMPONENT`).
         *         anti_affinity: Never use providers with these labels, or nodes that run these workloads.
         *         data: Prefer providers that have these datasets, AI models or volumes (`APP/COMPONENT/VOLUME`).
         */
        PlacementConstraintsInput: {
            /**
             * Providers
             * @default []
             */
            providers?: string[];
            /**
             * Regions
             * @default []
             */
            regions?: string[];
            /**
             * Labels
             * @default {}
             */
            labels?: {
                [key: string]: string;
            };
            /** Pool */
            pool?: string | null;
            /** Group */
            group?: string | null;
            /**
             * Spread
             * @default false
             */
            spread?: boolean | ("node" | "datacenter" | "region");
            /** Policy */
            policy?: ("default" | "first-fit" | "bin-pack" | "round-robin" | "least-loaded" | "weighted" | "geographic" | "random" | "performance" | "cost" | "energy") | null;
            /** Max Price */
            max_price?: number | null;
            /**
             * Affinity
             * @default []
             */
            affinity?: string[];
            /**
             * Anti Affinity
             * @default []
             */
            anti_affinity?: string[];
            /**
             * Data
             * @default []
             */
            data?: string[];
        };
        /**
         * Quota
         * @description The most that all workloads of a project may use together. Null means no limit.
         *
         *     Attributes:
         *         cpu_millis: Thousandths of a core. A replica of an application counts at least the one core that it can use.
         *         gpu_millis: Thousandths of a GPU. A share counts as a whole GPU, because nothing holds a workload to it.
         *         bandwidth_bps: Bits per second in each direction.
         *         workloads: Replicas of applications, and active tasks, claims and allocations.
         *         monthly_spend: The cost per calendar month (UTC), in the currency of the providers' prices.
         *         max_priority: The highest priority that its work has against that of other projects.
         *         grace_period_s: How long it may exceed a limit before work is stopped.
         */
        QuotaInput: {
            /**
             * Cpu Millis
             * @example 8000
             */
            cpu_millis?: number | null;
            /**
             * Memory Bytes
             * @example 17179869184
             */
            memory_bytes?: number | null;
            /** Gpu Millis */
            gpu_millis?: number | null;
            /** Storage Bytes */
            storage_bytes?: number | null;
            /** Bandwidth Bps */
            bandwidth_bps?: number | null;
            /** Workloads */
            workloads?: number | null;
            /** Monthly Spend */
            monthly_spend?: number | null;
            /**
             * Max Priority
             * @default 0
             */
            max_priority?: number;
            /**
             * Grace Period S
             * @default 60
             */
            grace_period_s?: number;
        };
        /**
         * CompatBalancing
         * @description The node's placement policy.
         */
        CompatBalancingInput: {
            /**
             * Strategy
             * @example LeastLoaded
             * @enum {string}
             */
            strategy: "Default" | "FirstFit" | "BinPack" | "RoundRobin" | "LeastLoaded" | "Weighted" | "Geographic" | "Random" | "Performance" | "Cost" | "Energy";
        };
        /**
         * TaskSpec
         * @description The description of a task.
         *
         *     Attributes:
         *         name: Names the task in listings, and in `depends_on` of the same submission.
         *         image: A container image, or the disk image of a virtual machine. A process has none.
         *         command: The argument vector. Empty selects the image's default.
         *         secrets: Environment variables whose values are stored secrets, as variable name to secret name.
         *         vm: Options of a virtual machine.
         *         ports: The ports of a virtual machine to publish. The attempt shows their host ports.
         *         devices: Which GPUs it accepts, and the other devices that it needs.
         *         allocation: The ID of an allocation in whose capacity it runs, instead of waiting in the queue.
         *         timeout_s: Limit on the run time of each attempt. Zero means none, and null selects `tasks.timeout`.
         *         retries: How often a failed attempt is repeated.
         *         priority: Higher priorities start first, and preempt lower ones if they do not fit otherwise.
         *         preemptible: Whether it may be stopped for a higher priority. The owner of a peer's provider always may.
         *         cleanup: Remove the instance when the task ends, rather than with the task. Null selects `tasks.cleanup`.
         *         count: Makes an array of this many tasks, each with its own `IARNET_TASK_INDEX`.
         *         gang: The elements of the array start together or not at all, and fail and are retried together.
         *         depends_on: Tasks that must succeed first: names in the same submission, or IDs.
         *         inputs: What the task finds in the directory `IARNET_INPUT_DIR`.
         *         outputs: Keep the files that the task leaves in the directory `IARNET_OUTPUT_DIR`.
         */
        TaskSpecInput: {
            /** Name */
            name?: string | null;
            /**
             * Type
             * @default container
             * @enum {string}
             */
            type?: "container" | "process" | "vm";
            /**
             * Image
             * @default
             * @example busybox:stable
             */
            image?: string;
            /**
             * Command
             * @default []
             * @example [
             *       "echo",
             *       "hello"
             *     ]
             */
            command?: string[];
            /** Entrypoint */
            entrypoint?: string[] | null;
            /**
             * Env
             * @default {}
             */
            env?: {
                [key: string]: string;
            };
            /**
             * Secrets
             * @default {}
             */
            secrets?: {
                [key: string]: string;
            };
            /** Working Dir */
            working_dir?: string | null;
            /** User */
            user?: string | null;
            /**
             * @default {
             *       "cloud_init": ""
             *     }
             */
            vm?: components["schemas"]["VmOptionsInput"];
            /**
             * Ports
             * @default []
             */
            ports?: components["schemas"]["ForwardedPortInput"][];
            /**
             * @default {
             *       "cpu_millis": 1000,
             *       "memory_bytes": 268435456,
             *       "storage_bytes": 0,
             *       "gpu_millis": 0,
             *       "bandwidth_bps": 0
             *     }
             */
            resources?: components["schemas"]["TaskResourcesInput"];
            /**
             * @default {
             *       "gpu_models": [],
             *       "gpu_memory_bytes": 0,
             *       "counts": {}
             *     }
             */
            devices?: components["schemas"]["DeviceNeedsInput"];
            /**
             * @default {
             *       "providers": [],
             *       "regions": [],
             *       "labels": {},
             *       "spread": false,
             *       "affinity": [],
             *       "anti_affinity": [],
             *       "data": []
             *     }
             */
            placement?: components["schemas"]["PlacementConstraintsInput"];
            /** Allocation */
            allocation?: string | null;
            /** Timeout S */
            timeout_s?: number | null;
            /**
             * Stop Grace Period S
             * @default 10
             */
            stop_grace_period_s?: number;
            /**
             * Retries
             * @default 0
             */
            retries?: number;
            /**
             * Priority
             * @default 0
             */
            priority?: number;
            /**
             * Preemptible
             * @default true
             */
            preemptible?: boolean;
            /** Cleanup */
            cleanup?: boolean | null;
            /**
             * Count
             * @default 1
             */
            count?: number;
            /**
             * Gang
             * @default false
             */
            gang?: boolean;
            /**
             * Depends On
             * @default []
             */
            depends_on?: string[];
            /**
             * Inputs
             * @default []
             */
            inputs?: components["schemas"]["TaskInputInput"][];
            /**
             * Outputs
             * @default false
             */
            outputs?: boolean;
        };
        /**
         * VmOptions
         * @description How a guest is configured and started.
         *
         *     Attributes:
         *         cloud_init: User data for cloud-init, either a `#cloud-config` document or a script. It is stored with the
         *             task in plain text, and applied before the task's command runs.
         *         boot_timeout_s: The time within which cloud-init must start in the guest. Zero means no limit, which a guest
         *             without cloud-init needs, and null selects `tasks.vm.boot_timeout`.
         */
        VmOptionsInput: {
            /**
             * Cloud Init
             * @default
             */
            cloud_init?: string;
            /** Boot Timeout S */
            boot_timeout_s?: number | null;
        };
        /**
         * ForwardedPort
         * @description A TCP port of a guest that is published on the host.
         *
         *     Without `host_port`, a free one is allocated. `host_ip` limits it to one IPv4 address of the host.
         */
        ForwardedPortInput: {
            /** Port */
            port: number;
            /** Host Port */
            host_port?: number | null;
            /** Host Ip */
            host_ip?: string | null;
        };
        /**
         * TaskResources
         * @description A task's reservation and limits, in the units of `Resources`, and its bandwidth in bits per second.
         *
         *     Zero storage or bandwidth means no limit.
         */
        TaskResourcesInput: {
            /**
             * Cpu Millis
             * @default 1000
             */
            cpu_millis?: number;
            /**
             * Memory Bytes
             * @default 268435456
             */
            memory_bytes?: number;
            /**
             * Storage Bytes
             * @default 0
             */
            storage_bytes?: number;
            /**
             * Gpu Millis
             * @default 0
             */
            gpu_millis?: number;
            /**
             * Bandwidth Bps
             * @default 0
             */
            bandwidth_bps?: number;
        };
        /**
         * DeviceNeeds
         * @description The devices that an instance needs. The amount of GPU is `gpu_millis` of its resources.
         *
         *     Attributes:
         *         gpu_models: Each GPU must be of one of these models. Whole words are compared, ignoring case: `a100` matches
         *             `NVIDIA A100-SXM4-40GB`, and `A10` does not.
         *         gpu_memory_bytes: The least memory of each GPU, including the part that other shares of it use.
         *         counts: The number of whole devices of each other kind.
         */
        DeviceNeedsInput: {
            /**
             * Gpu Models
             * @default []
             * @example [
             *       "A100",
             *       "H100"
             *     ]
             */
            gpu_models?: string[];
            /**
             * Gpu Memory Bytes
             * @default 0
             */
            gpu_memory_bytes?: number;
            /**
             * Counts
             * @default {}
             * @example {
             *       "fpga": 1
             *     }
             */
            counts?: {
                [key: string]: number;
            };
        };
        /**
         * TaskInput
         * @description A file or directory in a task's input directory.
         *
         *     Attributes:
         *         name: Its path there. If it is empty, the content of a directory goes into the input directory itself.
         *         upload: The ID of an upload.
         *         task: A task whose outputs are the input: a name in the same submission, or an ID. It becomes a dependency.
         *             Each element of an array gets a subdirectory that is named after its index.
         */
        TaskInputInput: {
            /**
             * Name
             * @default
             * @example data.csv
             */
            name?: string;
            /** Upload */
            upload?: string | null;
            /** Task */
            task?: string | null;
        };
        /**
         * ClaimSpec
         * @description The description of a claim.
         *
         *     Attributes:
         *         container: As for a task of type `container`, without the fields for timeouts, retries, arrays, dependencies,
         *             files and cleanup.
         */
        ClaimSpecInput: {
            /**
             * Ports
             * @default []
             */
            ports?: components["schemas"]["ClaimPortInput"][];
            /** Ttl S */
            ttl_s?: number | null;
            /** Idle Timeout S */
            idle_timeout_s?: number | null;
            /**
             * @example {
             *       "command": [
             *         "sleep",
             *         "86400"
             *       ],
             *       "image": "busybox:stable"
             *     }
             */
            container: components["schemas"]["TaskSpecInput"];
        };
        /**
         * AuditCheckpoint
         * @description The end of the chain at some time. Kept outside the database, it proves that no earlier record was lost.
         */
        AuditCheckpointInput: {
            /**
             * Sequence
             * @example 42
             */
            sequence: number;
            /**
             * Hash
             * @example 5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef
             */
            hash: string;
        };
    };
    responses: {
        Problem: {
            headers: {
                [name: string]: unknown;
            };
            content: {
                "application/problem+json": components["schemas"]["ProblemDetails"];
            };
        };
    };
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type $defs = Record<string, never>;
export interface operations {
    getHealth: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["NodeHealth"];
                };
            };
            /** @description A dependency is unreachable. */
            503: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["NodeHealth"];
                };
            };
        };
    };
    getMetrics: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "text/plain": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatCapacity: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatCapacity"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatProviders: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatProviderList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAddProvider: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatProviderBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatProvider"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatApps: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatAppList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatCreateApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatAppBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatAppCreated"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatApp: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatAppDetails"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDeleteApp: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatComponents: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatComponentList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAnalyze: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatAnalysis"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDeployComponents: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["DeployComponentsBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatLogs: {
        parameters: {
            query?: {
                component?: string;
                tail?: number;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatLogList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatPeers: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatPeerList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAddPeer: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PeerAddressBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatPeer"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDiscoveredNodes: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatNodeList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatApplications: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Application"][];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatApplication: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Application"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDeploy: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatDeployBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatDeployAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatListTasks: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatTask"][];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatCreateTask: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatTaskBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatTask"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatGetTask: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatTask"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDeleteTask: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    compatStopTask: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatTask"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatGetTaskLogs: {
        parameters: {
            query?: {
                lines?: number;
            };
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatTaskLog"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatListGpuClaims: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatClaim"][];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatCreateGpuClaim: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatClaimSpecInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatClaim"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatGetGpuClaim: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                claim_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatClaim"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatDeleteGpuClaim: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                claim_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    compatCreateContainer: {
        parameters: {
            query?: {
                /** @description Time in which the container must start. */
                timeout_s?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatContainerSpec"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatContainer"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatListEndpoints: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAddEndpoint: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateEndpointBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatChangeEndpoint: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                instance: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["EndpointBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatRemoveEndpoint: {
        parameters: {
            query?: {
                /** @description Drain timeout in seconds. */
                within_s?: number;
            };
            header?: never;
            path: {
                instance: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    compatListRoutes: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAddRoute: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateRouteBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatChangeRoute: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                route_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RouteBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatRemoveRoute: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                route_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    compatListDomains: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAddDomain: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateDomainBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatChangeDomain: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                host: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["DomainBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatRemoveDomain: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                host: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    getNode: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["NodeIdentity"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listApps: {
        parameters: {
            query?: {
                /** @description Words in the name, title, description, URL or ref. */
                search?: string;
                /** @description Repeat it to match any of several. */
                status?: ("idle" | "importing" | "deploying" | "running" | "degraded" | "stopping" | "stopped" | "failed" | "deleting")[];
                /** @description `updated` puts the most recently changed first. */
                order?: "name" | "updated";
                offset?: number;
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateAppBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getApp: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteApp: {
        parameters: {
            query?: {
                keep_data?: boolean;
                keep_containers?: boolean;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    patchApp: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["AppPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    discardApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listComponents: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ComponentList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    importApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["ImportBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    analyzeApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["VariablesBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAnalysis: {
        parameters: {
            query?: {
                variables_digest?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AnalysisDocument"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRefs: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RefsBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RemoteRefs"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    analyzeRepository: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["AnalysisBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AnalysisDocument"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    planApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["ChangeBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Plan"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deployApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["ChangeBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    stopApp: {
        parameters: {
            query?: {
                keep_containers?: boolean;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    startApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    retryApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["RetryBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RetryAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    rollbackApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["RollbackBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    scaleApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ScaleBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    restartApp: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["RestartBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    cancelChange: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listDeployments: {
        parameters: {
            query?: {
                limit?: number;
                /** @description Return only deployments with a lower number. */
                before?: number;
                status?: "running" | "succeeded" | "failed" | "rolled-back" | "cancelled";
                cause?: "deploy" | "heal" | "scale" | "autoscale" | "migrate" | "rollback" | "retry" | "recover" | "stop" | "start" | "restart" | "delete" | "configure" | "rollout";
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeploymentList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRecentDeployments: {
        parameters: {
            query?: {
                /** @description Repeat it to match any of several. */
                status?: ("running" | "succeeded" | "failed" | "rolled-back" | "cancelled")[];
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeploymentList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getDeployment: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                deployment_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Deployment"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getDeploymentPlan: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                deployment_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Plan"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getDeploymentBuildLog: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                deployment_id: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeploymentBuildLog"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listInstances: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["InstanceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRevisions: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RevisionList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    diffRevisions: {
        parameters: {
            query: {
                /** @description The revision to compare with. */
                since: number;
            };
            header?: never;
            path: {
                app: string;
                number: number;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RevisionDiff"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getRun: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                workflow_id: string;
                run_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeploymentProgress"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    followRun: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                workflow_id: string;
                run_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: progress, done. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listEvents: {
        parameters: {
            query?: {
                after?: number;
                limit?: number;
                follow?: boolean;
            };
            header?: {
                "last-event-id"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: event. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EventList"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRecentEvents: {
        parameters: {
            query?: {
                /** @description Return only events with a lower ID. */
                before?: number;
                limit?: number;
                component?: string;
                /** @description Words in the kind, message, actor or instance. */
                search?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EventPage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listNodeEvents: {
        parameters: {
            query?: {
                after?: number;
                limit?: number;
                follow?: boolean;
            };
            header?: {
                "last-event-id"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: event. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EventList"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRecentNodeEvents: {
        parameters: {
            query?: {
                /** @description Return only events with a lower ID. */
                before?: number;
                limit?: number;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EventPage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getLogs: {
        parameters: {
            query?: {
                component?: string;
                /** @description At most 10000 without `follow`. */
                tail?: number;
                follow?: boolean;
                /** @description With `follow`, resume an instance after the `time` of its last received line: `INSTANCE@TIME`. */
                after?: string[];
                /** @description Include only lines from this time on. */
                since?: string;
                /** @description Include only lines before this time. */
                until?: string;
                /** @description Include only lines that contain this text, in any case. It is not a pattern. */
                search?: string;
                /** @description With `follow`, give each event an ID for `Last-Event-ID`, and add the events `position` and `end`. */
                resumable?: boolean;
            };
            header?: {
                /** @description With `resumable`, continue after this event. `tail` then no longer limits the lines. */
                "last-event-id"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: line, problem, position, end. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MergedLog"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getBuildLog: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BuildLogView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    execute: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ExecBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ExecResult"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getSettings: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppOverrides"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    patchSettings: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["OverridesPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppOverrides"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listVariables: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["VariableList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    patchVariables: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["EnvPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EnvUpdate"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listEndpoints: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addEndpoint: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateEndpointBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    changeEndpoint: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                instance: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["EndpointBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EndpointView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeEndpoint: {
        parameters: {
            query?: {
                /** @description Drain timeout in seconds. */
                within_s?: number;
            };
            header?: never;
            path: {
                instance: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listRoutes: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addRoute: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateRouteBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    changeRoute: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                route_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RouteBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RouteView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeRoute: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                route_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listDomains: {
        parameters: {
            query?: {
                /** @description Filter by application. */
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addDomain: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateDomainBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    changeDomain: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                host: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["DomainBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DomainView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeDomain: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                host: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listFirewallRules: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["FirewallRuleList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addFirewallRule: {
        parameters: {
            query?: {
                /** @description Replace the rule with the same subject, without a gap. */
                replace?: boolean;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["FirewallRuleSpec"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["FirewallRuleStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeFirewallRule: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                rule_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["FirewallRuleRemoval"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listServices: {
        parameters: {
            query?: {
                kind?: "component" | "resource" | "external";
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    registerService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RegisterServiceBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceEntry"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    callService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CallServiceBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceCallResult"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceEntry"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deregisterService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    renewService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceEntry"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    exposeService: {
        parameters: {
            query?: {
                /** @description Replace the key that the service has. */
                rotate?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceKey"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    unexposeService: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    getServiceConfig: {
        parameters: {
            query?: {
                version?: number;
                follow?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                "last-event-id"?: string;
            };
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: config. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceConfig"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setServiceConfig: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ServiceConfigUpdate"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceConfig"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listServiceConfigs: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                service: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceConfigList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listResourceTypes: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceTypeList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listManagedResources: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ManagedResourceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createManagedResource: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateResourceBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getManagedResource: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                resource: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ManagedResourceView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteManagedResource: {
        parameters: {
            query?: {
                /** @description False deletes its volumes, which needs `volume.delete`. */
                keep_data?: boolean;
            };
            header?: never;
            path: {
                resource: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    updateManagedResource: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                resource: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["UpdateResourceBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAlerts: {
        parameters: {
            query?: {
                app?: string;
                /** @description List the alerts that were resolved in the last 30 days. */
                resolved?: boolean;
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AlertList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAlertRules: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AlertRuleList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setAlertRule: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["AlertRuleSpec"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AlertRule"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeAlertRule: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    switchAlertRule: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RuleSwitch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AlertRule"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAlertSilences: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SilenceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addAlertSilence: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["NewSilence"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Silence"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeAlertSilence: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                silence_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listAlertReceivers: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReceiverList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setAlertReceiver: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ReceiverSettings"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReceiverView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeAlertReceiver: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    testAlertReceiver: {
        parameters: {
            query?: {
                /** @description Act on the node's own, which covers every project. This needs the permission in all projects. */
                all_projects?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReceiverView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listBackups: {
        parameters: {
            query?: {
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createBackup: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["BackupOptions"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupRunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getBackup: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                backup_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Backup"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteBackup: {
        parameters: {
            query?: {
                /** @description Leave the data in the target, for one that is lost. */
                record_only?: boolean;
            };
            header?: never;
            path: {
                backup_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Backup"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    verifyBackup: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                backup_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupRunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    restoreBackup: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                backup_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RestoreOptions"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupRunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRestores: {
        parameters: {
            query?: {
                backup?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RestoreList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listBackupSchedules: {
        parameters: {
            query?: {
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupScheduleList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setBackupSchedule: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ScheduleSettings"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupScheduleView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listBackupTargets: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupTargetList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addBackupTarget: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["NewBackupTarget"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupTarget"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    scanBackupTargets: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    removeBackupTarget: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                target: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    revealBackupTargetKey: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                target: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["BackupTargetKey"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAutoscalers: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AutoscalerList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setAutoscaler: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ScalingPolicyInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AutoscalerView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteAutoscaler: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    pruneNode: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["PruneBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PruneResult"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listCatalogServices: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ServiceCatalog"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    previewDraft: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["DraftBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Draft"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    exportDraft: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["DraftBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ExportedDraft"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getPushSettings: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PushView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    enablePush: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PushBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PushView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    disablePush: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PushView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listDeliveries: {
        parameters: {
            query?: {
                limit?: number;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeliveryList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    receiveWebhook: {
        parameters: {
            query: {
                app: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": Record<string, never>;
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeliveryReceipt"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listMoves: {
        parameters: {
            query?: {
                app?: string;
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MoveList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    startMove: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["MoveBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MoveAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    planMove: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["MoveBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MovePlan"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getMove: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                move_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Move"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    cancelMove: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
                move_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Move"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    confirmMove: {
        parameters: {
            query?: {
                force?: boolean;
            };
            header?: never;
            path: {
                app: string;
                move_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Move"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRollouts: {
        parameters: {
            query?: {
                app?: string;
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RolloutList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getRollout: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                rollout_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RolloutView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    promoteRollout: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                rollout_id: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["PromoteRolloutBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RolloutView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    abortRollout: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                rollout_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RolloutView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAppBindings: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceBindingList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    bindResource: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["BindingOptions"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    unbindResource: {
        parameters: {
            query?: {
                /** @description Confirm that a replaced component runs again, with its old data. */
                restore_replaced?: boolean;
            };
            header?: never;
            path: {
                app: string;
                /** @description The name of the resource. */
                bound: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listResourceBindings: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                resource: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceBindingList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    rotateResourceCredentials: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                resource: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listEnvironments: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EnvironmentList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createEnvironment: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateEnvironmentBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    promoteEnvironment: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PromoteBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getPreviewPolicy: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PreviewPolicy"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setPreviewPolicy: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PreviewPolicyInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PreviewPolicy"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createPreview: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreatePreviewBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PreviewAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deletePreview: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                /** @description The preview's application. */
                preview: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EnvironmentView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    patchPreview: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                /** @description The preview's application. */
                preview: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PreviewPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EnvironmentView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRegistries: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RegistryList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    putRegistry: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                registry: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RegistryLoginBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RegistryLogin"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteRegistry: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                registry: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    getAuthority: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CaCertificateView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listProviders: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addProvider: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ProviderRegistrationInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderAdded"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    testConnection: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ProviderRegistrationInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ConnectionTest"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderState"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    editProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ProviderChanges"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ComputeResource"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    refreshProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ComputeResource"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    cordonProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderState"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    uncordonProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderState"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    planDrain: {
        parameters: {
            query?: {
                /** @description The target of all moves. By default, placement chooses. */
                to?: string;
            };
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DrainPlan"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getDrain: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["LatestDrain"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    startDrain: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["DrainBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Drain"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    cancelDrain: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Drain"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    testProvider: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderHealth"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listWorkloads: {
        parameters: {
            query?: {
                provider?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["WorkloadList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getCapacity: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CapacityView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    planReconciliation: {
        parameters: {
            query?: {
                provider?: string;
                remove_volumes?: boolean;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReconciliationView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    reconcile: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["ReconcileBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReconciliationView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listSecrets: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SecretNames"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    putSecret: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["SecretBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["StoredSecret"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteSecret: {
        parameters: {
            query?: {
                force?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                name: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listVolumes: {
        parameters: {
            query?: {
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["VolumeList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteVolume: {
        parameters: {
            query?: {
                provider?: string;
                force?: boolean;
            };
            header?: never;
            path: {
                app: string;
                component: string;
                volume: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    confirmVolumes: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["VolumeConfirmation"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ConfirmedVolumes"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    replayRun: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ReplayBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ReplayReport"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createVolumes: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["VolumeCreation"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RunAccepted"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listSavedFiles: {
        parameters: {
            query?: {
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SavedFilesList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    downloadSavedFiles: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                files_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description A tar archive. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/octet-stream": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteSavedFiles: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                files_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listResources: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ComputeResourceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addResource: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ResourceForm"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ComputeResource"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAppUsage: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppUsageList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listTaskUsage: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskUsageList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAppUsage: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppUsage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAppUsageHistory: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                range?: "15m" | "1h" | "6h" | "24h" | "7d" | "30d";
                by?: "component" | "replica";
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["UsageHistory"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getProviderUsage: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProviderUsage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getProviderUsageHistory: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                range?: "15m" | "1h" | "6h" | "24h" | "7d" | "30d";
            };
            header?: never;
            path: {
                provider_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["UsageHistory"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAvailability: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                window?: "1h" | "24h" | "7d" | "30d";
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AvailabilityList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAppAvailability: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                window?: "1h" | "24h" | "7d" | "30d";
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AvailabilityReport"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatApplicationStatuses: {
        parameters: {
            query?: {
                /** @description The number of recent events for each application. */
                logs?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ApplicationStatus"][];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getHost: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["HostInfo"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getHostUsage: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["HostUsage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getHostUsageHistory: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                range?: "15m" | "1h" | "6h" | "24h" | "7d" | "30d";
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["HostUsageHistory"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatNode: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatNodeIdentity"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatHostUsage: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["HostUsage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatHostUsageHistory: {
        parameters: {
            query?: {
                /** @description How far back to look. */
                range?: "15m" | "1h" | "6h" | "24h" | "7d" | "30d";
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["HostUsageHistory"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getNodeLogs: {
        parameters: {
            query?: {
                /** @description The lowest level to include. */
                level?: "debug" | "info" | "warning" | "error";
                /** @description Text in the message or in a `key=value`. */
                search?: string;
                /** @description Include the API's access log. */
                requests?: boolean;
                tail?: number;
                /** @description Include only entries after this `id`. */
                after?: number;
                follow?: boolean;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: entry. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["NodeLog"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listPeers: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PeerList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    addPeer: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PeerAddressBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Peer"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getPeer: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                peer: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Peer"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    forgetPeer: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                peer: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PeerForgotten"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    checkPeer: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                peer: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PeerHealth"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTopology: {
        parameters: {
            query?: {
                probe?: boolean;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Topology"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listSignInMethods: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SignInMethods"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    login: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["LoginBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TokenPair"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    refreshSession: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RefreshTokenBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TokenPair"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    logout: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RefreshTokenBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    startSingleSignOn: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["OidcStartBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["OidcStart"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    finishSingleSignOn: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["OidcTokenBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TokenPair"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getCaller: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Caller"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    changePassword: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PasswordChangeBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listUsers: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["UserList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createUser: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["UserBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["User"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getUser: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                username: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["User"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteUser: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                username: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    updateUser: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                username: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["UserPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["User"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    resetPassword: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                username: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PasswordBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    revokeUserCredentials: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                username: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listApiTokens: {
        parameters: {
            query?: {
                /** @description Include the tokens of other users; needs `user.read`. */
                all_users?: boolean;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ApiTokenList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createApiToken: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ApiTokenBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CreatedApiToken"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    revokeApiToken: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                token_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    rotateSigningKey: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["KeyRotationBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RotatedKey"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listProjects: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ProjectList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createProject: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateProjectBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Project"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getProject: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Project"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteProject: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    patchProject: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ProjectPatch"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Project"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRoles: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RoleList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listRoleBindings: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RoleBindingList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    putNodeRoleBinding: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                subject_kind: "user" | "group";
                subject: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RoleBindingBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RoleBinding"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteNodeRoleBinding: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                subject_kind: "user" | "group";
                subject: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    putProjectRoleBinding: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
                subject_kind: "user" | "group";
                subject: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RoleBindingBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RoleBinding"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteProjectRoleBinding: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
                subject_kind: "user" | "group";
                subject: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listGroups: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["GroupList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createGroup: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreateGroupBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Group"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getGroup: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                group: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Group"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listGroupMembers: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                group: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["GroupMemberList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    inviteToGroup: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                group: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["GroupInvitationBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    joinGroup: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                group: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Group"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    leaveGroup: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                group: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listPools: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PoolList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createPool: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CreatePoolBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PoolStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getPool: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                pool: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PoolStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    updatePool: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                pool: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PoolBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PoolStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deletePool: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                pool: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    listAllocations: {
        parameters: {
            query?: {
                /** @description Include the allocations that have ended. */
                ended?: boolean;
                limit?: number;
                /** @description Only allocations that are older than this one. */
                before?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AllocationList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    requestAllocation: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ResourceRequest"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAllocation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAllocation: {
        parameters: {
            query?: {
                /** @description Wait this long while it is pending. */
                wait_s?: number;
            };
            header?: never;
            path: {
                allocation_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAllocation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    renewAllocation: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                allocation_id: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RenewAllocationBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAllocation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    releaseAllocation: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                allocation_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ResourceAllocation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listQuotas: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["QuotaList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getQuota: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["QuotaStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setQuota: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["QuotaInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["QuotaStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteQuota: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                project: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    getScheduler: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SchedulerStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setSchedulerPolicy: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["PolicyBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SchedulerStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    resetSchedulerPolicy: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SchedulerStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatGetBalancingStrategy: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatBalancing"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatSetBalancingStrategy: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CompatBalancingInput"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatBalancing"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listGpus: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["DeviceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compatAgentStatus: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CompatAgentStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listTaskTemplates: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskTemplateList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTaskTemplate: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                template: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskTemplate"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    putTaskTemplate: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                template: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["TaskTemplateDefinition"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskTemplate"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteTaskTemplate: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                template: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    renderTaskTemplate: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                template: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RenderTaskTemplateBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskSpec"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listLeases: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["LeaseList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    evictLease: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                lease_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PeerLeaseStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    readmitLease: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                lease_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteLeaseVolumes: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                lease_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    getCostReport: {
        parameters: {
            query?: {
                /** @description `application` has one row for all of a project's tasks, claims or allocations, and `task` a row for each. `peer` and `lease` cover only work on peers and for peers, with the owner's figures. */
                by?: "application" | "task" | "project" | "provider" | "peer" | "lease";
                /** @description The most rows to return. */
                limit?: number;
                /** @description Defaults to the start of the month (UTC) in which the period ends. */
                start?: string;
                /** @description Not included. Defaults to now. */
                end?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CostReport"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    exportCostReport: {
        parameters: {
            query?: {
                /** @description `application` has one row for all of a project's tasks, claims or allocations, and `task` a row for each. `peer` and `lease` cover only work on peers and for peers, with the owner's figures. */
                by?: "application" | "task" | "project" | "provider" | "peer" | "lease";
                /** @description Defaults to the start of the month (UTC) in which the period ends. */
                start?: string;
                /** @description Not included. Defaults to now. */
                end?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "text/csv": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listOwnerUsageRecords: {
        parameters: {
            query?: {
                /** @description A peer's name or ID. */
                peer?: string;
                /** @description The most rows to return. */
                limit?: number;
                /** @description Defaults to the start of the month (UTC) in which the period ends. */
                start?: string;
                /** @description Not included. Defaults to now. */
                end?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["OwnerUsageRecordList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listCostAdvice: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CostAdviceList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listTasks: {
        parameters: {
            query?: {
                /** @description Only tasks in one of these states. */
                state?: (("blocked" | "queued" | "starting" | "running" | "skipped") | ("succeeded" | "failed" | "timed_out" | "stopped" | "lost"))[];
                limit?: number;
                /** @description Only tasks that are older than this one. */
                before?: string;
                /** @description Only tasks whose ID or name contains this. */
                search?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskPage"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    submitTasks: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["TaskSubmission"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTaskQueue: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskQueue"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTask: {
        parameters: {
            query?: {
                /** @description Wait this long for the task to finish. */
                wait_s?: number;
            };
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Task"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeTask: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    stopTask: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Task"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTaskLogs: {
        parameters: {
            query?: {
                /** @description Start after the line with this offset. */
                after?: number;
                /** @description Start with the last lines. */
                tail?: number;
                follow?: boolean;
            };
            header?: {
                "last-event-id"?: string;
            };
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Server-sent events: log, task. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskLog"];
                    "text/event-stream": unknown;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listJobs: {
        parameters: {
            query?: {
                app?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["JobList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listJobRuns: {
        parameters: {
            query?: {
                /** @description Only the runs of this scheduled job. */
                job?: string;
                limit?: number;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    triggerJob: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
                job: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Task"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    pauseJob: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                job: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["JobView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    resumeJob: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
                job: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["JobView"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    runCommand: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["CommandBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Task"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getPortForwardTarget: {
        parameters: {
            query?: {
                /** @description Defaults to the first running instance. */
                instance?: string;
            };
            header?: never;
            path: {
                app: string;
                component: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ForwardTarget"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listPlacements: {
        parameters: {
            query?: {
                /** @description Only decisions for this kind of workload. */
                kind?: "application" | "task" | "claim" | "allocation";
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["PlacementList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    explainTask: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskExplanation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    explainApp: {
        parameters: {
            query?: {
                /** @description Only this component. */
                component?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AppExplanation"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    simulate: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["Scenario"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["SimulationResult"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getTaskFileLimits: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskFileLimits"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    uploadTaskInput: {
        parameters: {
            query?: {
                /** @description A directory is sent as an uncompressed tar archive. */
                type?: "file" | "directory";
                /** @description Make a single file executable. */
                executable?: boolean;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/octet-stream": string;
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskUpload"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listTaskFiles: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TaskFileList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    downloadTaskFiles: {
        parameters: {
            query?: {
                /** @description Only this file, and no archive. */
                path?: string;
            };
            header?: never;
            path: {
                task_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description The file or the archive. */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/octet-stream": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listClaims: {
        parameters: {
            query?: {
                /** @description Only claims that are, or are not, in a final phase. */
                finished?: boolean;
                limit?: number;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["ClaimList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createClaim: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["ClaimSubmission"];
            };
        };
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Claim"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getClaim: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                claim_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Claim"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    removeClaim: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                claim_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    releaseClaim: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                claim_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            202: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["Claim"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAdoptableApps: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AdoptableAppList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    adoptApp: {
        parameters: {
            query?: {
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: {
            content: {
                "application/json": components["schemas"]["AdoptBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AdoptResult"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listFiles: {
        parameters: {
            query?: {
                /** @description A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing was deployed), `latest` (the latest import) or `edits` (the last saved edit). */
                at?: string;
                /** @description Text that the path contains, ignoring case. */
                query?: string;
                limit?: number;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["FileListing"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    readFile: {
        parameters: {
            query: {
                path: string;
                /** @description A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing was deployed), `latest` (the latest import) or `edits` (the last saved edit). */
                at?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["FileContent"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    compareCode: {
        parameters: {
            query: {
                /** @description A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing was deployed), `latest` (the latest import) or `edits` (the last saved edit). */
                from: string;
                /** @description A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing was deployed), `latest` (the latest import) or `edits` (the last saved edit). */
                to?: string;
                /** @description Also return the first 2 MiB of the diff as text. */
                unified?: boolean;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CommitDiff"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getEdits: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EditBranch"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    saveEdits: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["SaveEditsBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["EditCommit"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    discardEdits: {
        parameters: {
            query: {
                /** @description The last edit, so that no newer one is discarded unseen. */
                head: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    downloadPatch: {
        parameters: {
            query?: {
                /** @description A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing was deployed), `latest` (the latest import) or `edits` (the last saved edit). */
                at?: string;
            };
            header?: never;
            path: {
                app: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "text/x-patch": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createTemporalLink: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["TemporalLinkRequest"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TemporalLink"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createTemporalProfile: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["TemporalProfile"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listAuditRecords: {
        parameters: {
            query?: {
                before?: number;
                limit?: number;
                actor?: string;
                source?: string;
                action?: string;
                target?: string;
                outcome?: "succeeded" | "failed" | "denied" | "unknown";
                since?: string;
                until?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AuditRecordList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    exportAuditRecords: {
        parameters: {
            query?: {
                actor?: string;
                source?: string;
                action?: string;
                target?: string;
                outcome?: "succeeded" | "failed" | "denied" | "unknown";
                since?: string;
                until?: string;
                /** @description The project to act in or to list. The header `X-IARNet-Project` has the same effect. */
                project?: string;
            };
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description One record per line */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/x-ndjson": string;
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getAuditCheckpoint: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AuditCheckpoint"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    verifyAuditLog: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["VerifyAuditBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["AuditVerification"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    getNetwork: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createNetwork: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    joinNetwork: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["JoinBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    leaveNetwork: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["LeaveBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    renewNodeCertificate: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    listJoinTokens: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["JoinTokenList"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    createJoinToken: {
        parameters: {
            query?: never;
            header?: {
                /** @description A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first response and has no further effect. */
                "Idempotency-Key"?: string;
            };
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["JoinTokenBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            201: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["CreatedJoinToken"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    deleteJoinToken: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                token_id: string;
            };
            cookie?: never;
        };
        requestBody?: never;
        responses: {
            /** @description Successful Response */
            204: {
                headers: {
                    [name: string]: unknown;
                };
                content?: never;
            };
            default: components["responses"]["Problem"];
        };
    };
    revokeNode: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RevocationBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["RevokedNode"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    changeAccessList: {
        parameters: {
            query?: never;
            header?: never;
            path: {
                list_name: "allow" | "deny" | "trust";
            };
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["AccessListBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
    setRemoteAccess: {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        requestBody: {
            content: {
                "application/json": components["schemas"]["RemoteAccessBody"];
            };
        };
        responses: {
            /** @description Successful Response */
            200: {
                headers: {
                    [name: string]: unknown;
                };
                content: {
                    "application/json": components["schemas"]["MembershipStatus"];
                };
            };
            default: components["responses"]["Problem"];
        };
    };
}
