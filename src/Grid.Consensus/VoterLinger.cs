using Grid.Client.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>Keeps a stopping voter available until the silos that are stopping with it have recorded their departure.</summary>
/// <remarks>
/// Without a quorum, those silos would remain in the membership table, and the next start would treat them as crashed.
/// </remarks>
internal sealed partial class VoterLinger(RegisterNode node, ILogger<RegisterNode> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Stops after Orleans has marked this silo as dead, and before it closes the silo port.</summary>
    private const int Stage = ServiceLifecycleStage.RuntimeInitialize;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The longest delay of the shutdown.</summary>
    internal TimeSpan MaxWait { get; init; } = TimeSpan.FromSeconds(5);

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(nameof(VoterLinger), Stage, static _ => Task.CompletedTask, WaitAsync);

    /// <summary>Completes when no other silo needs this voter to leave.</summary>
    internal async Task WaitAsync(CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(MaxWait);
        try
        {
            while (node.IsLeaving && node.NewestSet?.Find(node.Voter.Id) is not null && await IsAnotherSiloLeavingAsync(deadline.Token).ConfigureAwait(false))
                await Task.Delay(PollInterval, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception late) when (late is OperationCanceledException or TimeoutException)
        {
            LogNotAwaited(late);
        }
    }

    private async Task<bool> IsAnotherSiloLeavingAsync(CancellationToken cancellation)
    {
        MembershipRows table = RegisterMembershipTable.Rows(await node.ReadAsync(RegisterMembershipTable.Key, cancellation).ConfigureAwait(false));
        VoterHandshake?[] others = await Task.WhenAll(table.ToTable("", node.HeartbeatTicks).Members
            .Where(static member => member.Item1.Status != SiloStatus.Dead)
            .Select(static member => member.Item1.SiloAddress.Endpoint)
            .Where(silo => !silo.Equals(node.Settings.Address))
            .Select(silo => node.Peers.HandshakeAsync(new HostPort(silo.Address.ToString(), silo.Port), cancellation))).ConfigureAwait(false);
        return others.Any(other => other is { IsLeaving: true } && node.IsMember(other));
    }

    [LoggerMessage(EventId = 2223, Level = LogLevel.Debug,
        Message = "Stopping although other silos may not have recorded their departure yet")]
    private partial void LogNotAwaited(Exception reason);
}
