using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Commands.Transactions;

/// <summary>What one call has fetched from other shards. It lives as long as the call, which is evaluated again after each fetch.</summary>
/// <remarks>
/// <para>
/// A read of something that has not been fetched is a <em>miss</em>. It makes the evaluation void, but the evaluation continues on a guess,
/// so that one round fetches many things. The entries are from different moments, so no result counts until its reads have been validated.
/// </para>
/// <para>Not thread-safe.</para>
/// </remarks>
/// <param name="seed">The state of the random choices, which every evaluation must repeat.</param>
internal sealed class RemoteView(ulong seed)
{
    /// <summary>The limit on the memory of the fetched data.</summary>
    public const int MaxFetchedBytes = 256 << 20;

    private const int MaxFewKeys = 64;
    private const int MaxLocalKeysOfWrite = 16;
    private const int MaxLocalBytes = 16 << 20;
    private const int InitialReach = 1024;
    private const int MaxReach = 1 << 22;
    private const int InitialGuessedBytes = 1 << 20;

    /// <summary>Most calls need fewer rounds, so their time is later than the writes that they have read.</summary>
    private const int RoundsToPinTimestamps = 4;

    private readonly Dictionary<ulong, RemoteEntry> _byHash = [];
    private readonly List<RemoteEntry> _entries = [];
    private readonly Dictionary<int, List<RemoteEntry>> _requested = [];

    /// <summary>The entries for the next fetch, so that a round costs nothing for the others.</summary>
    private readonly List<RemoteEntry> _wanted = [];
    private List<long>? _timestamps;
    private int _nextTimestamp;
    private int _round;
    private int _evaluation;
    private long _fetchedBytes;
    private bool _lacksMemory;
    private int _guesses;
    private bool _needsMoreReach;
    private bool _hasMissed;
    private bool _hasDroppedLocalReads;

    /// <summary>The number of commands that the evaluation has started before its first miss.</summary>
    private int _progress;

    /// <summary>The size of the values that the evaluation has missed, as far as it is known.</summary>
    private long _missedBytes;

    public ulong Seed => seed;

    /// <summary>Whether the call can't write. It then reads any number of keys from local copies, and fetches only the others.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>Whether the last evaluation had no miss, and was not a step of a scout.</summary>
    public bool IsComplete => !_hasMissed && !Scouts.IsScouting;

    /// <summary>Whether the current evaluation has had a miss.</summary>
    public bool HasMissed => _hasMissed;

    /// <summary>A number that increases whenever a command reads a guess, and only in a void evaluation.</summary>
    public long Misses { get; private set; }

    /// <summary>Whether the evaluation may ask for more than it is known to need. That can at most double the fetched data.</summary>
    public bool HasRoomForGuesses => _fetchedBytes < MaxFetchedBytes / 4 && _missedBytes <= InitialGuessedBytes + _fetchedBytes;

    public ScoutSchedule Scouts { get; private set; } = new();

    /// <summary>Whether anything has been requested yet.</summary>
    public bool HasFetched => _round > 0;

    /// <summary>The number of rounds of fetches since the call's start or its last conflict.</summary>
    public int RoundsOfAttempt { get; private set; }

    /// <summary>Whether the call depends on entries that it has read from copies on this silo.</summary>
    public bool HasLocalReads => !_hasDroppedLocalReads && _entries.Exists(static entry => entry.IsLocalRead);

    public long FetchedBytes => _fetchedBytes;

    public CallMemoryPool Memory { get; init; } = CallMemoryPool.OfProcess;

    /// <inheritdoc cref="Transaction.Group"/>
    public GroupGuard? Group { get; set; }

    /// <summary>The shards of the keys that the call uses.</summary>
    public IEnumerable<int> Shards => _entries.Select(static entry => entry.Shard).Distinct();

    /// <summary>How many guesses an evaluation may make. It grows geometrically, so that reading n items takes O(log n) rounds.</summary>
    internal int Reach { get; private set; } = InitialReach;

    /// <summary>A call that can write reads copies only if it can do without a fetch, and none of its keys is likely to be stale.</summary>
    internal bool MayReadLocally =>
        !_hasDroppedLocalReads && (IsReadOnly ? _fetchedBytes < MaxLocalBytes : IsComplete && _entries.Count <= MaxLocalKeysOfWrite);

    /// <summary>Whether it is cheap to fetch even the contents of keys that are only tested, which a script often reads next.</summary>
    internal bool HasFewKeys => _entries.Count <= MaxFewKeys;

    /// <summary>Whether an evaluation decides by its own time which fetched entries have expired, so that all are of one moment.</summary>
    /// <remarks>
    /// Otherwise a key that expires between its fetch and its validation restarts the call, and a call on many such keys would never finish.
    /// It makes the call wait for a shard whose clock is behind, so only a call on many keys that has had a conflict uses it.
    /// </remarks>
    internal bool JudgesExpiry { get; private set; }

    /// <summary>Returns the requests for what the evaluations have missed, one for each shard. Earlier requests become obsolete.</summary>
    public List<(int Shard, byte[] Request)> TakeFetches()
    {
        if (!IsReadOnly)
            DropLocalReads();
        _round++;
        RoundsOfAttempt++;
        _requested.Clear();
        foreach (RemoteEntry entry in _wanted)
        {
            if (!_requested.TryGetValue(entry.Shard, out List<RemoteEntry>? entries))
                _requested.Add(entry.Shard, entries = []);
            entries.Add(entry);
        }

        if (_needsMoreReach)
            (Reach, _needsMoreReach) = (Math.Min(Reach * 4, MaxReach), false);
        List<(int, byte[])> fetches = new(_requested.Count);
        PooledBuffer request = PooledBuffer.Rent(256);
        foreach ((int shard, List<RemoteEntry> entries) in _requested)
        {
            request.Truncate(0);
            request.WriteVarInt(_round);
            string keyspace = "";
            foreach (RemoteEntry entry in entries)
                entry.WriteRequest(request, ref keyspace);
            fetches.Add((shard, request.Span.ToArray()));
        }

        request.Release();
        return fetches;
    }

    /// <summary>Adds a reply from <see cref="KeyFetches.Serve"/>. It ignores a repeated or obsolete one.</summary>
    /// <exception cref="MalformedException">The reply is corrupt.</exception>
    public void Accept(int shard, ReadOnlySpan<byte> reply)
    {
        if (new SpanReader(reply).ReadVarInt() != _round || !_requested.Remove(shard, out List<RemoteEntry>? entries))
            return;
        if (_lacksMemory || TryCopy(reply) is not { } bytes)
        {
            _lacksMemory = true;
            return;
        }

        SpanReader reader = new(bytes);
        reader.ReadVarInt();
        foreach (RemoteEntry entry in entries)
        {
            _fetchedBytes -= entry.FetchedBytes;
            entry.Accept(ref reader, bytes);
            _fetchedBytes += entry.FetchedBytes;
        }
    }

    /// <summary>Makes the next fetch replace the entries that came from copies on this silo. Call this between evaluations.</summary>
    public void DropLocalReads()
    {
        if (_hasDroppedLocalReads)
            return;
        _hasDroppedLocalReads = true;
        foreach (RemoteEntry entry in _entries)
            entry.DropLocal();
    }

    /// <summary>Makes the next fetch update every key that the last evaluation opened, and forgets the other keys.</summary>
    public void Refresh()
    {
        DropLocalReads();
        _entries.RemoveAll(entry => entry.Evaluation != _evaluation);
        JudgesExpiry = !HasFewKeys;
        RoundsOfAttempt = 0;
        _timestamps = null;
        _byHash.Clear();
        _requested.Clear();
        _wanted.Clear();
        _wanted.AddRange(_entries);
        Scouts.AbandonScout();
        Scouts = new ScoutSchedule();
        (_fetchedBytes, Reach, _needsMoreReach) = (0, InitialReach, false);
        foreach (RemoteEntry entry in _entries)
        {
            Index(entry);
            entry.Refresh();
            _fetchedBytes += entry.FetchedBytes;
        }
    }

    /// <exception cref="CommandException">The call has fetched too much.</exception>
    internal void BeginEvaluation()
    {
        _wanted.RemoveAll(static entry => !entry.IsWanted);
        Scouts.BeginEvaluation();
        _hasMissed = false;
        _guesses = 0;
        _progress = 0;
        _missedBytes = 0;
        _evaluation++;
        _nextTimestamp = 0;
        if (_lacksMemory)
            throw new CommandException("OOM the silo has no memory left for the keys of other shards; nothing was written") { IsFatal = true };
        if (_fetchedBytes > MaxFetchedBytes)
        {
            throw CommandException.Limit(
                $"a call can read at most {MaxFetchedBytes >> 20} MiB from other shards; give its largest keys a common hash tag");
        }
    }

    /// <summary>Reports that the evaluation has ended without yielding its thread.</summary>
    internal void EndEvaluation() => Scouts.EndEvaluation(_progress);

    /// <summary>Returns the current timestamp or, after several rounds, the one that the previous evaluation had at this point.</summary>
    /// <remarks>A script that names a key after the time would otherwise miss another key in every evaluation.</remarks>
    internal long PinTimestamp(long current)
    {
        if (RoundsOfAttempt < RoundsToPinTimestamps)
            return current;
        _timestamps ??= [];
        if (_nextTimestamp == _timestamps.Count)
            _timestamps.Add(current);
        return _timestamps[_nextTimestamp++];
    }

    /// <summary>Returns the entry for a key, which has no contents if it is new.</summary>
    internal RemoteEntry Open(int shard, string keyspace, ReadOnlySpan<byte> key, ulong hash, out bool isNew)
    {
        _byHash.TryGetValue(hash, out RemoteEntry? entry);
        while (entry is not null && !(entry.Keyspace == keyspace && key.SequenceEqual(entry.Key)))
            entry = entry.NextWithSameHash;
        isNew = entry is null;
        if (entry is null)
        {
            _entries.Add(entry = new RemoteEntry(this, keyspace, key.ToArray(), hash));
            Index(entry);
        }

        entry.Route(shard);
        entry.Evaluation = _evaluation;
        return entry;
    }

    /// <summary>Makes the evaluation void, and the next fetch include an entry.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="bytes">The size of what the fetch must add, if it is known.</param>
    internal void Miss(RemoteEntry entry, long bytes = 0)
    {
        if (!entry.IsWanted)
            _wanted.Add(entry);
        entry.IsWanted = true;
        _hasMissed = true;
        _missedBytes += bytes;
        Misses++;
    }

    /// <summary>Reports that another command uses an entry whose existence is a guess.</summary>
    internal void RepeatMiss() => Misses += _hasMissed ? 1 : 0;

    /// <summary>Counts a command that is about to start.</summary>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    internal void CountCommand()
    {
        _progress += _hasMissed ? 0 : 1;
        CountGuess();
    }

    /// <summary>Adds to <see cref="FetchedBytes"/> for a value from a copy on this silo.</summary>
    internal void CountLocalBytes(long bytes) => _fetchedBytes += bytes;

    /// <summary>Counts work of a void evaluation. Guesses can make a loop endless, and can ask for items that the call does not need.</summary>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    internal void CountGuess()
    {
        if (!_hasMissed || ++_guesses <= Reach)
            return;
        _needsMoreReach = true;
        throw CommandException.NotFetched();
    }

    /// <summary>Reports that a void evaluation has found another key, which is progress that <see cref="Reach"/> must not cut short.</summary>
    internal void NoteNewKey() => _guesses = 0;

    /// <summary>Reports a miss of an item by rank, so that a call that keeps missing gets ever larger ranges.</summary>
    internal void Widen() => _needsMoreReach = true;

    private void Index(RemoteEntry entry)
    {
        ref RemoteEntry? first = ref CollectionsMarshal.GetValueRefOrAddDefault(_byHash, entry.Hash, out _);
        entry.NextWithSameHash = first;
        first = entry;
    }

    /// <summary>Returns null if there is no memory. The call keeps the copy while it waits, so it must leave room for other work.</summary>
    private byte[]? TryCopy(ReadOnlySpan<byte> reply)
    {
        try
        {
            return Memory.HasRoomFor(3L * reply.Length) ? reply.ToArray() : null;
        }
        catch (OutOfMemoryException)
        {
            // Another thread has taken the room. Only the call must fail, not its primary.
            return null;
        }
    }
}
