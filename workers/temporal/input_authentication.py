"""The interceptor that binds each input to its purpose when it is sent, and checks it when it is received."""

import dataclasses
from typing import Any

from temporalio import activity, client, worker

from activities.errors import create_unauthenticated_error
from iarnet.models.bound_input import bind_arguments, unbind_arguments
from workflows.runtime.input_authentication import AuthenticatingWorkflowInbound


class InputAuthenticationInterceptor(client.Interceptor, worker.Interceptor):
    """Client and worker interceptor; the workers of a client inherit it.

    It must come first, so that no other interceptor sees a forged call. A worker that runs workflows must also
    register `InputClaimActivities`.
    """

    def intercept_client(self, next: client.OutboundInterceptor) -> client.OutboundInterceptor:
        """Bind the arguments of starts, signals and updates."""
        return _ClientOutbound(next)

    def intercept_activity(self, next: worker.ActivityInboundInterceptor) -> worker.ActivityInboundInterceptor:
        """Run an activity only with arguments that its own workflow run issued for it."""
        return _ActivityInbound(next)

    def workflow_interceptor_class(
        self, input: worker.WorkflowInterceptorClassInput
    ) -> type[worker.WorkflowInboundInterceptor]:
        """Return the interceptor that checks starts, signals and updates."""
        return AuthenticatingWorkflowInbound


class _ClientOutbound(client.OutboundInterceptor):
    async def start_workflow(self, input: client.StartWorkflowInput) -> client.WorkflowHandle[Any, Any]:
        input.args = bind_arguments(input.args, "start", input.workflow)
        if input.start_signal:
            input.start_signal_args = bind_arguments(input.start_signal_args, "signal", input.start_signal)
        return await super().start_workflow(input)

    async def signal_workflow(self, input: client.SignalWorkflowInput) -> None:
        input.args = bind_arguments(input.args, "signal", input.signal)
        await super().signal_workflow(input)

    async def start_workflow_update(self, input: client.StartWorkflowUpdateInput) -> client.WorkflowUpdateHandle[Any]:
        input.args = bind_arguments(input.args, "update", input.update)
        return await super().start_workflow_update(input)


class _ActivityInbound(worker.ActivityInboundInterceptor):
    async def execute_activity(self, input: worker.ExecuteActivityInput) -> Any:
        info = activity.info()
        values = unbind_arguments(input.args, "activity", info.activity_type, info.workflow_run_id or "")
        if values is None:
            raise create_unauthenticated_error()
        return await super().execute_activity(dataclasses.replace(input, args=values))
