using System.Threading.Channels;
using Grid.Node.Time;
using Grid.Replication.Capacity;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Runs the rounds of this silo's <see cref="CapacityLedger"/>: when the ledger asks for one, when the membership changes, and once a second
/// while a limit is in use.
/// </summary>
/// <remarks>Thread-safe. At most one call to each silo is in flight, and a round does not wait for one that an earlier round began.</remarks>
internal sealed partial class UsageExchange(
    IGridSiloServiceClient silos,
    SiloMembership membership,
    SiloFactsCache siloFacts,
    PagePool pages,
    TimeProvider time,
    ILogger<UsageExchange> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>Limits the CPU time of rounds while writes keep asking for them.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(2);

    private readonly Channel<bool> _requests = Channel.CreateBounded<bool>(1);
    private readonly Dictionary<string, Task> _calls = [];
    private CapacityLedger? _ledger;

    public CapacityLedger Ledger =>
        _ledger ?? LazyInitializer.EnsureInitialized(ref _ledger, () => new CapacityLedger(membership.Local, pages.Memory, Request));

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Handles the call of another silo's round.</summary>
    public UsageMessage Respond(UsageMessage message) => UsageMessage.From(Ledger.Respond(message.ToReport(), time.NowMs));

    protected override Task RunAsync(CancellationToken stopping) =>
        RunConcurrentlyAsync(stopping, RunRoundsAsync, FollowMembershipAsync, RequestPeriodicallyAsync);

    private void Request() => _requests.Writer.TryWrite(true);

    private async Task RunRoundsAsync(CancellationToken stopping)
    {
        Request();
        await foreach (bool _ in _requests.Reader.ReadAllAsync(stopping))
        {
            await RunRoundAsync(stopping);
            await Task.Delay(Pause, stopping);
        }
    }

    private async Task FollowMembershipAsync(CancellationToken stopping)
    {
        SiloMembership.View? known = null;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            // A round calls all silos, and most versions of the membership only add a vote or a joining silo.
            SiloMembership.View view = membership.Current.Data;
            bool isSame = known is not null && view.Joined.SequenceEqual(known.Joined) && view.Active.SequenceEqual(known.Active);
            known = view;
            if (FindPeers().Any(silo => siloFacts.Find(silo) is null))
                await siloFacts.CompleteAsync();
            else if (isSame)
                continue;
            Request();
        }
    }

    private async Task RequestPeriodicallyAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (Ledger.HasKeyspaces || Ledger.HasCrowdedPeer)
                Request();
        }
    }

    private async Task RunRoundAsync(CancellationToken stopping)
    {
        string[] peers = FindPeers();
        UsageMessage own = UsageMessage.From(Ledger.BeginRound(peers));
        Task[] begun = [.. peers.Where(silo => !_calls.ContainsKey(silo)).Select(silo => _calls[silo] = CallAsync(silo, own))];
        await Task.WhenAll(begun).WaitAsync(ResponseTimeout, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach ((string silo, Task call) in _calls)
        {
            if (call.IsCompleted)
                _calls.Remove(silo);
            else
                Ledger.NoteSilence(silo);
        }

        Ledger.EndRound();
    }

    private string[] FindPeers() => membership.HoldsData ? [.. membership.Current.Data.Joined.Where(silo => silo != membership.Local)] : [];

    private async Task CallAsync(string silo, UsageMessage own)
    {
        try
        {
            Ledger.Receive((await silos.At(silo).ExchangeUsageAsync(own).ConfigureAwait(false)).ToReport(), time.NowMs);
        }
        catch (Exception failure)
        {
            // Catch everything, because remote exceptions keep their original type.
            Ledger.NoteSilence(silo);
            LogNoResponse(silo, failure.Message);
        }
    }

    [LoggerMessage(EventId = 1641, Level = LogLevel.Debug, Message = "Failed to exchange usage with silo {Silo}: {Reason}; keeping its last report")]
    private partial void LogNoResponse(string silo, string reason);
}
