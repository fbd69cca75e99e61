using System.Diagnostics;
using System.Net;
using Grid.Client.Hosting;
using Grid.Node.Time;
using Grid.Replication.Consensus;
using Grid.Replication.Layout;
using Grid.Replication.Recovery;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>The outcome of a metadata write.</summary>
internal enum WriteEnd
{
    /// <summary>No quorum responded in time, so the outcome is unknown.</summary>
    Unknown,

    /// <summary>The write succeeded.</summary>
    Written,

    /// <summary>Another writer was first.</summary>
    Overtaken,
}

/// <summary>
/// A silo's node of the embedded metadata store: its voter, its connections to other voters, and access to the registers.
/// </summary>
/// <remarks>Thread-safe. Responds to other silos as soon as it is created. Reads and writes require it to have joined.</remarks>
internal sealed class RegisterNode : IAsyncDisposable
{
    private readonly RegisterClient _client;
    private readonly ClusterSearch _search;
    private readonly SemaphoreSlim _joining = new(1);
    private readonly CancellationTokenSource _closing = new();
    private volatile bool _isJoined;

    public RegisterNode(RegisterSettings settings, VoterHost voter, ILogger<RegisterNode> logger, VoterConnector? connector = null)
    {
        Settings = settings;
        Voter = voter;
        Rivals = new RivalClusters(() => VoterHandshake, logger);
        Peers = new VoterPeers(voter, () => VoterHandshake)
        {
            HandshakeReceived = OnHandshakeReceived,
            IsForeign = IsForeign,
            Connector = connector,
        };
        Remembered = new RememberedSilos(settings, logger);
        _client = new RegisterClient(Peers, FindVotersAsync, SiloEntropy.Instance);
        BootstrapElection? election = settings.ServiceName is null ? null : new(settings.Address.ToString(), settings.ExpectedSilos);
        _search = new ClusterSearch(settings, Peers, Remembered, election, () => VoterHandshake, logger);
    }

    /// <summary>The timeout for one read or write.</summary>
    public TimeSpan AttemptTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The timeout for one read or write during shutdown.</summary>
    public TimeSpan LastAttemptTime { get; init; } = TimeSpan.FromSeconds(1);

    public RegisterSettings Settings { get; }

    public VoterHost Voter { get; }

    public VoterPeers Peers { get; }

    /// <summary>Called with the outcome and duration of each write.</summary>
    public Action<WriteEnd, TimeSpan>? Written { get; set; }

    /// <summary>The other silos, saved for the next process at this address.</summary>
    public RememberedSilos Remembered { get; }

    /// <summary>The voter set as known to this silo, or null before it has joined.</summary>
    public VoterSet? Set => _client.Set;

    /// <summary>Like <see cref="Set"/>, but includes a set in which another silo has just installed this silo's voter.</summary>
    public VoterSet? NewestSet => Voter.Set is { } installed && installed.Number > Set?.Number ? installed : Set;

    /// <inheritdoc cref="RegisterClient.Successor"/>
    public VoterSet? Successor => _client.Successor;

    /// <inheritdoc cref="ClusterSearch.IsIsolated"/>
    public bool IsIsolated => _search.IsIsolated;

    /// <summary>The other clusters with the same IDs.</summary>
    public RivalClusters Rivals { get; }

    /// <summary>Whether the silo has started its shutdown. It still serves, but must not be given a vote.</summary>
    public bool IsDraining { get; set; }

    /// <summary>Whether the silo has finished draining and is stopping, so that it waits only briefly for a quorum.</summary>
    public bool IsLeaving { get; set; }

    /// <inheritdoc cref="VoterHandshake.Tenure"/>
    public SiloTenure Tenure { get; set; }

    /// <summary>Returns the silo's part in the recovery of a cache. Null if it takes none.</summary>
    public Func<RecoveryState>? Recovery { get; set; }

    /// <summary>The membership table as this silo last read it, or null.</summary>
    public MembershipRows? LastMembership { get; set; }

    /// <summary>The reason why joining is taking long, or null.</summary>
    public string? Waiting => _isJoined ? null : _search.Waiting;

    /// <summary>Whether the silo knows its cluster, but has been unable to join for some seconds.</summary>
    public bool WaitsForQuorum => !_isJoined && _search.WaitsForQuorum;

    /// <summary>The voter set to advertise while its successor is not ready for other silos; otherwise null.</summary>
    public VoterSet? Withheld { get; set; }

    /// <summary>This silo's voter identity.</summary>
    public Voter Self => new(Voter.Id, Settings.Address.ToString(), Settings.Zone);

    /// <summary>This silo's handshake.</summary>
    public VoterHandshake VoterHandshake => new()
    {
        ClusterId = Settings.ClusterId,
        ServiceId = Settings.ServiceId,
        Installation = Settings.Installation,
        Seeds = _search.Seeds,
        SeedAddresses = _search.Resolved,
        Voter = Self,
        IsDurable = Voter.IsDurable,
        Trouble = Voter.Trouble,
        IsDataless = Settings.IsDataless,
        VotesIn = Voter.Set?.Number ?? 0,
        IsLeaving = IsDraining || IsLeaving,
        Set = Withheld ?? _client.Set ?? Voter.Set,
        Standing = Rivals.GetStanding(),
        SupersededBy = Rivals.SupersededBy,
        Election = _search.Election?.State,
        Tenure = Tenure,
        Recovery = Recovery?.Invoke(),
        AcceptsReports = true,
    };

    /// <summary>The latest heartbeat time of each silo, in ticks.</summary>
    public IReadOnlyDictionary<string, long> HeartbeatTicks => Peers.HeartbeatTicks;

    /// <summary>
    /// Returns whether a silo certainly belongs to another cluster. Such a silo may have reused a former member's address.
    /// </summary>
    public bool IsForeign(VoterHandshake other) =>
        !Settings.Matches(other) || (other.Set is { } theirs && (Set ?? Voter.Set) is { } ours && theirs.Cluster != ours.Cluster);

    /// <summary>Returns whether a silo certainly belongs to this cluster. A silo that has not found its cluster yet does not.</summary>
    public bool IsMember(VoterHandshake other) => other.Set is not null && !IsForeign(other);

    /// <summary>Returns whether the voter of an address now runs at another one, which proves that its process has exited.</summary>
    public bool HasMovedFrom(IPEndPoint address) => Set?.Voters.FirstOrDefault(voter => voter.Address == address.ToString()) is { } voter
        && (voter.Id == Voter.Id ? Self.Address : Peers.AddressOf(voter)?.ToString()) != voter.Address;

    /// <summary>Looks up the seeds again, and returns their addresses without this silo's.</summary>
    public async Task<List<IPEndPoint>> ResolveSeedsAsync(CancellationToken cancellation) =>
        (await _search.ResolveSeedsAsync(cancellation).ConfigureAwait(false)).Others;

    /// <summary>Finds or bootstraps the cluster, and completes when the metadata is usable.</summary>
    /// <exception cref="OrleansConfigurationException">The configuration is wrong, or there are two clusters of this name.</exception>
    public async Task JoinAsync(CancellationToken cancellation)
    {
        // The search can take indefinitely, and not every caller passes a cancelable token.
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _closing.Token);
        await _joining.WaitAsync(ending.Token).ConfigureAwait(false);
        try
        {
            SupersededMark.ThrowIfPresent(Settings);
            while (!_isJoined)
            {
                VoterSet found = await _search.RunAsync(Voter, ending.Token).ConfigureAwait(false);
                _isJoined = await TryJoinAsync(found, ending.Token).ConfigureAwait(false);
                if (_isJoined)
                    break;
                await _search.PauseAsync(Successor ?? found, ending.Token).ConfigureAwait(false);
                if (Settings.IsCache && Set is null)
                    await _search.ForgetIfStoppedAsync(found, ending.Token).ConfigureAwait(false);
            }
        }
        finally
        {
            _joining.Release();
        }
    }

    /// <summary>Reads a register. Returns null if it was never written.</summary>
    /// <exception cref="TimeoutException">No quorum responded.</exception>
    public Task<RegisterValue?> ReadAsync(string key, CancellationToken cancellation) => InTimeAsync(limit => _client.ReadAsync(key, limit), cancellation);

    /// <summary>Writes a register and returns the resulting value. The write succeeded if this is the value that it wrote.</summary>
    /// <exception cref="TimeoutException">No quorum responded. The write may or may not take effect.</exception>
    public async Task<RegisterValue?> WriteAsync(string key, RegisterWrite write, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        WriteEnd end = WriteEnd.Unknown;
        try
        {
            RegisterValue? value = await InTimeAsync(limit => _client.WriteAsync(key, write, limit), cancellation).ConfigureAwait(false);
            end = value?.Write == write.Write ? WriteEnd.Written : WriteEnd.Overtaken;
            return value;
        }
        finally
        {
            Written?.Invoke(end, Stopwatch.GetElapsedTime(began));
        }
    }

    /// <summary>Replaces a value that was read.</summary>
    /// <returns>The new value, or null if another writer was first.</returns>
    public async Task<RegisterValue?> TryWriteAsync(string key, RegisterValue? read, ReadOnlyMemory<byte>? data, CancellationToken cancellation)
    {
        RegisterWrite write = new(read?.Write ?? Guid.Empty, Guid.NewGuid(), data);
        return await WriteAsync(key, write, cancellation).ConfigureAwait(false) is { } value && value.Write == write.Write ? value : null;
    }

    /// <summary>Sends a silo's heartbeat to the voters.</summary>
    /// <exception cref="TimeoutException">No voter received it.</exception>
    public async Task SendHeartbeatAsync(string silo, long ticks, CancellationToken cancellation)
    {
        if (Set is not { } set || !await Peers.SendHeartbeatAsync(set, silo, ticks, cancellation).ConfigureAwait(false))
            throw new TimeoutException("None of the cluster's metadata voters responded.");
    }

    /// <summary>Changes the voter set, if the current voters agree.</summary>
    public Task<bool> ChangeVotersAsync(VoterSet set, System.Collections.Immutable.ImmutableArray<Voter> voters, CancellationToken cancellation) =>
        InTimeAsync(limit => _client.ChangeVotersAsync(set, voters, limit), cancellation);

    /// <summary>Installs the current voter set on voters that missed its installation.</summary>
    public Task<bool> CompleteAsync(VoterSet set, CancellationToken cancellation) => InTimeAsync(limit => _client.TakeAsync(set, waitsForAll: true, limit), cancellation);

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _joining.WaitAsync().ConfigureAwait(false);
        Peers.Dispose();
        await Voter.DisposeAsync().ConfigureAwait(false);
        _joining.Dispose();
        _closing.Dispose();
    }

    /// <summary>A quorum of the set is not enough: it may have halted in favor of voters that are gone. Only a read shows that.</summary>
    private async Task<bool> TryJoinAsync(VoterSet found, CancellationToken cancellation)
    {
        if (!await _client.TakeAsync(found, waitsForAll: false, cancellation).ConfigureAwait(false))
            return false;
        try
        {
            await ReadAsync(RegisterMembershipTable.Key, cancellation).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return false;
        }

        // The voters know the cluster's standing, without which this silo would take its cluster for a new one.
        VoterSet joined = Set!;
        IEnumerable<HostPort> voters = joined.Voters.Where(voter => voter.Id != Voter.Id).Select(Peers.AddressOf).OfType<HostPort>();
        IEnumerable<Task> handshakes = voters.Select(voter => Peers.HandshakeAsync(voter, cancellation));
        await Task.WhenAll(handshakes.Append(Peers.FetchHeartbeatsAsync(joined, cancellation))).ConfigureAwait(false);
        Rivals.OnJoined(joined.Cluster);
        if (Rivals.SupersededBy is not { } winner)
            return true;
        Remembered.Keep(winner);
        throw new OrleansConfigurationException(SupersededMark.Describe(Settings, winner));
    }

    /// <summary>Returns the newest voter set of this cluster that the local voter or any known silo reports.</summary>
    private async Task<VoterSet?> FindVotersAsync(CancellationToken cancellation)
    {
        IEnumerable<HostPort> known = (_client.Set?.Voters ?? [])
            .Concat(Voter.Set?.Voters ?? [])
            .Select(static voter => HostPort.Parse(voter.Address, ConnectionText.SiloPort))
            .OfType<HostPort>()
            .Concat(Settings.Silos)
            .Concat(Remembered.Read())
            .Distinct()
            .Where(address => address.ToString() != Settings.Address.ToString());
        VoterHandshake?[] handshakes = await Task.WhenAll(known.Select(address => Peers.HandshakeAsync(address, cancellation))).ConfigureAwait(false);
        return handshakes
            .OfType<VoterHandshake>()
            .Where(Settings.Matches)
            .Select(static handshake => handshake.Set)
            .Append(Voter.Set)
            .OfType<VoterSet>()
            .Where(set => set.Cluster == _client.Set?.Cluster)
            .MaxBy(static set => set.Number);
    }

    private void OnHandshakeReceived(VoterHandshake other)
    {
        if (!Settings.Matches(other))
            return;
        if (!_isJoined)
            _search.OnHandshake(other);
        Rivals.OnHandshake(other);
        if (other.Set is { } set && _client.Set is { } known && known.Cluster == set.Cluster && known.Number < set.Number)
            _ = FollowAsync(set);
    }

    private async Task FollowAsync(VoterSet set)
    {
        try
        {
            await _client.TakeAsync(set, waitsForAll: false, _closing.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is OperationCanceledException or ObjectDisposedException)
        {
            // The silo is stopping. Any later request would learn the new set from the voters.
        }
    }

    private async Task<T> InTimeAsync<T>(Func<CancellationToken, Task<T>> attempt, CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(IsLeaving ? LastAttemptTime : AttemptTime);
        try
        {
            return await attempt(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException($"No quorum of the cluster's metadata voters responded within {AttemptTime.TotalSeconds:0} s: {Successor ?? Set}.");
        }
    }
}
