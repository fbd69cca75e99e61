using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Node.Copies;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Rebalancing;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Stops this silo and its application when its cluster must yield to another cluster of the same name.</summary>
/// <remarks>Does nothing without the embedded metadata store. Silos that share an external store cannot form two clusters.</remarks>
internal sealed partial class SupersededSilo(
    CopyHost host,
    SiloMembership membership,
    SiloRole role,
    Drainer drainer,
    ILogger<SupersededSilo> logger,
    RegisterNode? node = null,
    IHostApplicationLifetime? lifetime = null) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan LockTimeout = TimeSpan.FromMilliseconds(1);

    private volatile string? _reason;
    private volatile bool _heldData;

    /// <summary>The reason why the silo has stopped itself, or null.</summary>
    public string? Reason => _reason;

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (node is null)
            return;
        node.Rivals.HoldsData = HoldsData;
        lifecycle.Subscribe(nameof(SupersededSilo), ServiceLifecycleStage.BecomeActive, _ =>
        {
            StopWhenSupersededAsync(node).Ignore();
            return Task.CompletedTask;
        });
    }

    private bool HoldsData()
    {
        if (!_heldData && host.All.Any(static hosted => hosted.TryUse(static copy => copy.Store.Entries > 0, LockTimeout) is true))
            _heldData = true;
        return _heldData;
    }

    private async Task StopWhenSupersededAsync(RegisterNode own)
    {
        VoterHandshake winner = await own.Rivals.Superseded.ConfigureAwait(false);
        string reason = SupersededMark.Describe(own.Settings, winner);
        _reason = reason;
        try
        {
            // The primaries step down first, because every further write would be lost.
            role.Leave();
            role.End();
            drainer.EndWait();
            LogSuperseded(reason);
            own.Remembered.Keep(winner);
            Mark(own.Settings, reason);
            await NotifyMembersAsync(own).ConfigureAwait(false);
        }
        finally
        {
            lifetime?.StopApplication();
        }
    }

    private void Mark(RegisterSettings settings, string reason)
    {
        try
        {
            SupersededMark.Write(settings, reason);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogNotMarked(failure);
        }
    }

    /// <summary>The handshake names the other cluster, so each member reaches the same verdict.</summary>
    private Task<VoterHandshake?[]> NotifyMembersAsync(RegisterNode own) => Task.WhenAll(membership.Current.Members
        .Where(static member => member.Status != SiloStatus.Dead)
        .Select(static member => member.SiloAddress.Endpoint)
        .Where(silo => !silo.Equals(own.Settings.Address))
        .Select(silo => own.Peers.HandshakeAsync(new HostPort(silo.Address.ToString(), silo.Port), CancellationToken.None)));

    [LoggerMessage(EventId = 2260, Level = LogLevel.Critical, Message = "Stopping. {Reason}")]
    private partial void LogSuperseded(string reason);

    [LoggerMessage(EventId = 2261, Level = LogLevel.Error,
        Message = "Failed to mark the data directory as superseded. Empty it before you restart this silo")]
    private partial void LogNotMarked(Exception failure);
}
