using Grid.Silo;
using Microsoft.AspNetCore.Routing;

namespace Grid.Admin;

/// <content>The actions that recover from a permanent loss. They need neither a quorum nor a silo that has joined.</content>
internal sealed partial class AdminActions
{
    private void MapRecovery(IEndpointRouteBuilder routes)
    {
        Post(routes, "/plan-renewal", context => RunAsync(
            context,
            AdminJson.Default.RecoveryRequest,
            static _ => null,
            _ => api.RecoverAsync(static recovery => recovery.PlanRenewalAsync(), AdminJson.Default.GridRenewalPlan, context.RequestAborted)));
        Post(routes, "/renew", context => RunAsync(
            context,
            AdminJson.Default.RecoveryRequest,
            static _ => null,
            _ => api.RecoverAsync(RenewAsync, AdminJson.Default.ActionAnswer, context.RequestAborted)));
        Post(routes, "/plan-losses", context => RunAsync(
            context,
            AdminJson.Default.RecoveryRequest,
            static _ => null,
            _ => api.RecoverAsync(
                static recovery => recovery.PlanLossAsync(), AdminJson.Default.IReadOnlyListGridShardLoss, context.RequestAborted)));
        Post(routes, "/accept-losses", context => RunAsync(
            context,
            AdminJson.Default.RecoveryRequest,
            static request => request.Shards is null ? "shards is missing" : null,
            request => api.RecoverAsync(
                recovery => recovery.AcceptLossAsync(request.Shards!), AdminJson.Default.IReadOnlyListGridShardLoss, context.RequestAborted)));
    }

    private static async Task<ActionAnswer> RenewAsync(GridRecovery recovery)
    {
        await recovery.RenewMetadataAsync();
        return new ActionAnswer(null);
    }
}
