using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>Recovering from a permanent loss in an application.</summary>
public static class Recovery
{
    internal static async Task RecoverAsync(IServiceProvider services)
    {
        #region recovery
        GridRecovery recovery = services.GetRequiredService<GridRecovery>();
        if ((await recovery.PlanRenewalAsync()).Obstacle is null)
            await recovery.RenewMetadataAsync();

        // Repeat this until no shard is left. A shard has an obstacle until its lost silos are declared dead.
        IReadOnlyList<GridShardLoss> lost = await recovery.PlanLossAsync();
        await recovery.AcceptLossAsync(lost.Where(shard => shard.Obstacle is null).Select(shard => shard.Shard));
        #endregion
        Assert.Empty(lost);
    }
}
