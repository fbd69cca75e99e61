using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using Grid.Client.Hosting;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Consensus;

namespace Grid.Consensus;

/// <summary>
/// Tracks the addresses of the other voters and sends requests to them. Silos identify themselves in a handshake, so a silo whose address
/// has changed is found by every silo that it contacts.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of configured silos, voters and cluster members.</remarks>
internal sealed class VoterPeers(VoterHost own, Func<VoterHandshake> handshake) : IDisposable
{
    private readonly ConcurrentDictionary<HostPort, VoterLink> _links = new();
    private readonly ConcurrentDictionary<Guid, string> _addresses = new();
    private readonly ConcurrentDictionary<string, long> _signsOfLife = new(StringComparer.Ordinal);

    /// <summary>The timeout for connecting and for each response.</summary>
    internal TimeSpan AnswerTime { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The delay before reconnecting to an unreachable silo. Without a quorum, every shard retries its record, and each retry would
    /// otherwise try to connect.
    /// </summary>
    internal TimeSpan RestTime { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The connection middleware, such as TLS; null for a plain socket.</summary>
    internal VoterConnector? Connector { get; init; }

    /// <summary>Called with each handshake from another silo.</summary>
    public Action<VoterHandshake>? HandshakeReceived { get; set; }

    /// <summary>Returns whether a handshake comes from another cluster. Neither its address nor the connection to it is kept.</summary>
    public Predicate<VoterHandshake> IsForeign { get; init; } = static _ => false;

    /// <summary>Handles an operator's request to rebuild the metadata.</summary>
    public Func<byte[], Task<byte[]>>? Renewing { get; set; }

    /// <summary>The latest heartbeat time of each silo, in ticks of its own clock.</summary>
    public IReadOnlyDictionary<string, long> HeartbeatTicks => _signsOfLife;

    /// <summary>Returns whether the connection to an address is open.</summary>
    public bool IsOpen(HostPort address) => _links.TryGetValue(address, out VoterLink? link) && link.IsOpen;

    /// <summary>Returns the silo port that an address has reported because it is a gateway, or null.</summary>
    public int? FindSiloPortBehind(HostPort address) => _links.TryGetValue(address, out VoterLink? link) ? link.SiloPortBehind : null;

    /// <summary>Returns a voter's last known address, or null if it cannot be parsed.</summary>
    public HostPort? AddressOf(Voter voter) => HostPort.Parse(_addresses.GetValueOrDefault(voter.Id, voter.Address), ConnectionText.SiloPort);

    /// <summary>The last known addresses of all silos that sent a handshake.</summary>
    public IEnumerable<HostPort> KnownAddresses => _addresses.Values.Select(static address => HostPort.Parse(address, ConnectionText.SiloPort)).OfType<HostPort>();

    /// <summary>Exchanges handshakes with the silo at an address. Returns null if it does not respond.</summary>
    public async Task<VoterHandshake?> HandshakeAsync(HostPort address, CancellationToken cancellation)
    {
        byte[]? answer = await CallAsync(address, VoterFrameKind.VoterHandshake, frame => frame.Write(JsonSerializer.SerializeToUtf8Bytes(handshake(), RegisterJson.Default.VoterHandshake)), cancellation).ConfigureAwait(false);
        try
        {
            VoterHandshake? other = answer is null ? null : Take(answer);
            if (other is not null && IsForeign(other) && _links.TryGetValue(address, out VoterLink? link))
                link.Disconnect();
            return other;
        }
        catch (MalformedException)
        {
            // The listener is not a usable silo.
            return null;
        }
    }

    /// <summary>Sends a request to a voter. Returns <see cref="NoAnswer"/> on timeout.</summary>
    public async Task<VoterAnswer> AskAsync(VoterCall call, CancellationToken cancellation)
    {
        if (call.To.Id == own.Id)
            return await own.AskAsync(own.Id, call.Set.Cluster, call.Set.Number, call.Request).ConfigureAwait(false);
        if (AddressOf(call.To) is not { } address)
            return new NoAnswer();
        byte[]? answer = await CallAsync(address, VoterFrameKind.Vote, frame => Write(frame, call), cancellation).ConfigureAwait(false);
        return answer is null ? new NoAnswer() : ReadAnswer(answer);
    }

    /// <summary>Returns the voter id of the silo at an address, or null if none answers. Unlike a handshake, it changes nothing there.</summary>
    public async Task<Guid?> IdentifyAsync(HostPort address, CancellationToken cancellation)
    {
        // A voter answers a request that is meant for another one with its own id.
        Voter unknown = new(Guid.Empty, "");
        VoterCall call = new(0, unknown, VoterSet.First(Guid.Empty, unknown), new ReadRequest(""));
        byte[]? answer = await CallAsync(address, VoterFrameKind.Vote, frame => Write(frame, call), cancellation).ConfigureAwait(false);
        return answer is not null && ReadAnswer(answer) is WrongVoterAnswer(Guid id) ? id : null;
    }

    /// <summary>Returns the endpoints in the membership table of the silo at an address; none if it does not answer. Changes nothing there.</summary>
    public async Task<HostPort[]> ListMembersAsync(HostPort address, CancellationToken cancellation)
    {
        byte[]? answer = await CallAsync(address, VoterFrameKind.Heartbeat, static _ => { }, cancellation).ConfigureAwait(false);
        return [.. ReadSigns(answer ?? [])
            .Select(static sign => SiloAddress.FromParsableString(sign.Silo).Endpoint)
            .Select(static at => new HostPort(at.Address.ToString(), at.Port))];
    }

    /// <summary>Fetches the silos' heartbeat times from the voters.</summary>
    public Task FetchHeartbeatsAsync(VoterSet set, CancellationToken cancellation) => SendHeartbeatAsync(set, null, 0, cancellation);

    /// <summary>Sends a silo's heartbeat to the voters and fetches the other silos' heartbeats.</summary>
    /// <returns>True if any voter received it.</returns>
    public async Task<bool> SendHeartbeatAsync(VoterSet set, string? silo, long ticks, CancellationToken cancellation)
    {
        if (silo is not null)
            Note(silo, ticks);
        byte[]?[] answers = await Task.WhenAll(set.Voters.Where(voter => voter.Id != own.Id).Select(voter =>
            AddressOf(voter) is { } address
                ? CallAsync(address, VoterFrameKind.Heartbeat, frame => WriteHeartbeat(frame, silo, ticks), cancellation)
                : Task.FromResult<byte[]?>(null))).ConfigureAwait(false);
        foreach (byte[] answer in answers.OfType<byte[]>())
            TakeSigns(answer);
        return set.Find(own.Id) is not null || answers.Any(static answer => answer is not null);
    }

    /// <summary>Handles a frame from another silo.</summary>
    /// <exception cref="MalformedException">The frame is malformed.</exception>
    public async Task AnswerAsync(VoterFrame frame, PooledBuffer answer)
    {
        switch (frame.Kind)
        {
            case VoterFrameKind.VoterHandshake:
                Take(frame.Contents);
                answer.Write(JsonSerializer.SerializeToUtf8Bytes(handshake(), RegisterJson.Default.VoterHandshake));
                break;
            case VoterFrameKind.Vote:
                VoterCodec.Write(answer, await VoteAsync(frame.Contents).ConfigureAwait(false));
                break;
            case VoterFrameKind.Heartbeat:
                TakeSigns(frame.Contents);
                foreach ((string silo, long ticks) in _signsOfLife)
                    WriteHeartbeat(answer, silo, ticks);
                break;
            case VoterFrameKind.Renewal when Renewing is { } renewing:
                answer.Write(await renewing(frame.Contents).ConfigureAwait(false));
                break;
            default:
                throw new MalformedException($"This release does not support frames of kind {(byte)frame.Kind}.");
        }
    }

    /// <summary>Parses the silos and heartbeat times in a frame.</summary>
    public static List<(string Silo, long Ticks)> ReadSigns(byte[] contents)
    {
        SpanReader reader = new(contents);
        List<(string Silo, long Ticks)> signs = [];
        while (reader.Remaining > 0)
            signs.Add((System.Text.Encoding.UTF8.GetString(reader.ReadBytes()), reader.ReadInt64()));
        return signs;
    }

    /// <summary>Tracks exactly the given members, including those that have not sent a heartbeat yet.</summary>
    public void Know(IEnumerable<string> members)
    {
        HashSet<string> named = new(members, StringComparer.Ordinal);
        foreach (string silo in named)
            _signsOfLife.TryAdd(silo, 0);
        foreach (string gone in _signsOfLife.Keys.Where(silo => !named.Contains(silo)))
            _signsOfLife.TryRemove(gone, out _);
    }

    public void Dispose()
    {
        foreach (VoterLink link in _links.Values)
            link.Dispose();
    }

    private Task<VoterAnswer> VoteAsync(byte[] contents)
    {
        SpanReader reader = new(contents);
        Guid voter = new(reader.Read(16)), cluster = new(reader.Read(16));
        long set = reader.ReadInt64();
        return own.AskAsync(voter, cluster, set, VoterCodec.ReadRequest(ref reader));
    }

    private static void Write(PooledBuffer frame, VoterCall call)
    {
        frame.Write(call.To.Id.ToByteArray());
        frame.Write(call.Set.Cluster.ToByteArray());
        frame.WriteInt64(call.Set.Number);
        VoterCodec.Write(frame, call.Request);
    }

    private static VoterAnswer ReadAnswer(byte[] answer)
    {
        SpanReader reader = new(answer);
        return VoterCodec.ReadAnswer(ref reader);
    }

    private static void WriteHeartbeat(PooledBuffer to, string? silo, long ticks)
    {
        if (silo is null)
            return;
        to.WriteText(silo);
        to.WriteInt64(ticks);
    }

    private void TakeSigns(byte[] contents)
    {
        foreach ((string silo, long ticks) in ReadSigns(contents))
            Note(silo, ticks);
    }

    private void Note(string silo, long ticks) => _signsOfLife.AddOrUpdate(silo, ticks, (_, known) => Math.Max(known, ticks));

    /// <exception cref="MalformedException">The handshake is malformed.</exception>
    private VoterHandshake Take(byte[] contents)
    {
        VoterHandshake other = Read(contents);
        if (!IsForeign(other))
            _addresses[other.Voter.Id] = other.Voter.Address;
        HandshakeReceived?.Invoke(other);
        return other;
    }

    private static VoterHandshake Read(byte[] contents)
    {
        try
        {
            return JsonSerializer.Deserialize(contents, RegisterJson.Default.VoterHandshake) is { } handshake && IsComplete(handshake)
                ? handshake
                : throw new MalformedException("The handshake does not identify its sender.");
        }
        catch (JsonException nonsense)
        {
            throw new MalformedException($"The handshake is malformed: {nonsense.Message}");
        }
    }

    private static bool IsComplete(VoterHandshake handshake) =>
        handshake is { Voter.Address: not null, Set: null or { Voters.IsDefault: false } }
        && (handshake.SupersededBy is null || IsComplete(handshake.SupersededBy));

    private async Task<byte[]?> CallAsync(HostPort address, VoterFrameKind kind, Action<PooledBuffer> write, CancellationToken cancellation)
    {
        VoterLink link = _links.GetOrAdd(address, static (at, peers) => new VoterLink(at) { ConnectTime = peers.AnswerTime, RestTime = peers.RestTime, Connector = peers.Connector }, this);
        if (link.Rests)
            return null;
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(AnswerTime);
        try
        {
            return await link.CallAsync(kind, write, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception silence) when (VoterLink.IsFailure(silence))
        {
            cancellation.ThrowIfCancellationRequested();
            return null;
        }
    }
}
