using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Tests.Disk.Simulated;

/// <summary>A mutation that some copy once had, linked to its predecessors. Its epoch and offset identify it permanently.</summary>
internal sealed record PastMutation(PastMutation? Before, long Epoch, long Offset, byte[] Bytes, int Keyspaces, int Sessions)
{
    /// <summary>Returns this mutation and its predecessors, oldest first.</summary>
    public IEnumerable<PastMutation> Path()
    {
        Stack<PastMutation> path = new();
        for (PastMutation? one = this; one is not null; one = one.Before)
            path.Push(one);
        return path;
    }

    /// <summary>Returns the mutation at an offset on this path.</summary>
    public PastMutation? At(long offset)
    {
        PastMutation? one = this;
        while (one is not null && one.Offset > offset)
            one = one.Before;
        return one;
    }
}

/// <summary>Every mutation that any copy of a shard ever had. Recovered data must be a part of this history.</summary>
internal sealed class ShardPast(SimRandom random)
{
    private const int Ids = 3;

    private readonly Dictionary<LogPosition, PastMutation> _all = [];
    private readonly byte[] _buffer = new byte[4096];

    /// <summary>The newest epoch.</summary>
    public long Epoch { get; private set; } = 1;

    /// <summary>Starts a new term, as any primary does before it appends after a truncation or a crash.</summary>
    public void NextEpoch() => Epoch++;

    /// <summary>Returns the mutation at a position, or null at offset 0.</summary>
    public PastMutation? Find(LogPosition position) => position.Offset == 0
        ? null
        : _all.GetValueOrDefault(position) ?? throw new SimulationException($"No copy ever had a mutation {position}.");

    /// <summary>Creates the successor of a mutation.</summary>
    public PastMutation Next(PastMutation? before)
    {
        (int keyspaces, int sessions) = (before?.Keyspaces ?? 0, before?.Sessions ?? 0);
        long offset = (before?.Offset ?? 0) + 1;
        int length = before?.Epoch != Epoch ? Mutation.WriteBarrier(_buffer) : Write(offset, ref keyspaces, ref sessions);
        PastMutation made = new(before, Epoch, offset, _buffer[..length], keyspaces, sessions);
        _all.Add(new LogPosition(Epoch, offset), made);
        return made;
    }

    /// <summary>Appends mutations to a copy.</summary>
    public void Append(ShardCopy copy, int count)
    {
        PastMutation? last = Find(copy.Position);
        for (int i = 0; i < count; i++)
        {
            last = Next(last);
            copy.Append(new LogSlice { Epoch = last.Epoch, FirstOffset = last.Offset, Count = 1, Bytes = last.Bytes });
        }
    }

    /// <summary>Throws unless a copy's data, versions, sessions, history and log match the recorded state at its position.</summary>
    public void Check(ShardCopy copy, PagePool pages)
    {
        PastMutation? end = Find(copy.Position);
        using ShardStore store = new(pages);
        SessionTable sessions = new();
        List<EpochStart> history = [];
        foreach (PastMutation one in end?.Path() ?? [])
        {
            if (history.Count == 0 || history[^1].Epoch != one.Epoch)
                history.Add(new EpochStart(one.Epoch, one.Offset));
            if (one.Offset <= copy.Applied)
                MutationApplier.Apply(store, sessions, Mutation.Read(one.Bytes), EntryVersion.Pack(one.Epoch, one.Offset));
            if (copy.Log.Holds(one.Offset) && !copy.Log.Read(one.Offset, 1).Bytes.SequenceEqual(one.Bytes))
                throw new SimulationException($"The log of shard {copy.Shard} has another mutation at {one.Offset}.");
        }

        Same("data", Digest(store), Digest(copy.Store), copy);
        Same("sessions", sessions.Digest(), copy.Sessions.Digest(), copy);
        Same("history", string.Join(' ', history), string.Join(' ', copy.History.Starts), copy);
    }

    private static void Same<T>(string what, T expected, T actual, ShardCopy copy)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, actual))
            throw new SimulationException($"The {what} of shard {copy.Shard} at {copy.Position}, applied {copy.Applied}, were {expected}; what came back is {actual}.");
    }

    private static string Digest(ShardStore store)
    {
        ContentDigest digest = new();
        using ShardSnapshot scan = store.BeginSnapshot(store.LastVersion);
        while (scan.Next(digest, int.MaxValue, int.MaxValue))
        {
        }

        return $"{digest} ({string.Join(' ', store.Keyspaces.Select(static keyspace => $"{keyspace.Id}:{keyspace.Name}").Order())})";
    }

    private int Write(long offset, ref int keyspaces, ref int sessions)
    {
        int id = random.Below(Ids);
        byte[] key = [(byte)('a' + random.Below(6))];
        if ((keyspaces & 1 << id) == 0)
        {
            keyspaces |= 1 << id;
            return Mutation.WriteCreateKeyspace(_buffer, id, $"space-{id}");
        }

        int session = random.Below(Ids);
        if ((sessions & 1 << session) == 0)
        {
            sessions |= 1 << session;
            return Mutation.WriteOpenSession(_buffer, session, ((ulong)Epoch << 32) | (ulong)offset, offset);
        }

        MutationOrigin origin = random.Chance(0.5) ? new MutationOrigin(session, offset, offset) : default;
        switch (random.Below(12))
        {
            case 0:
                sessions &= ~(1 << session);
                return Mutation.WriteEvictSession(_buffer, session);
            case 1:
                return Mutation.WriteClear(_buffer, id, origin, origin.IsNone ? null : offset);
            case 2 or 3:
                return Mutation.WriteDelete(_buffer, id, key, origin);
            case 4:
                return Mutation.WriteExpire(_buffer, id, key, random.Below(1000), origin);
            default:
                byte[] value = new byte[random.Chance(0.05) ? 2000 : random.Below(40)];
                value.AsSpan().Fill((byte)random.Next());
                return Mutation.WriteSet(_buffer, id, key, value, random.Chance(0.3) ? 5000 : 0, origin, origin.IsNone ? null : random.Below(100) - 50);
        }
    }
}
