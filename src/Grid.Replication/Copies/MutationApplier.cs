using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Mutations;
using Grid.Replication.Log;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>
/// Applies mutations to a copy's data and sessions. It is deterministic, reads no clock, and is the same for primaries and replicas.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class MutationApplier
{
    /// <summary>The number of mutations that are prefetched together.</summary>
    private const int WindowMutations = 32;

    /// <summary>The length from which a run of sets is applied on its own.</summary>
    private const int MinSets = 8;

    /// <summary>How much of the log is prefetched for a window. A replica applies mutations long after they have left the CPU's cache.</summary>
    private const int WindowBytes = 4096;

    /// <summary>Applies a run of mutations in order.</summary>
    public static void Apply(ShardStore store, SessionTable sessions, in LogSlice slice)
    {
        int done = 0;
        Apply(store, sessions, slice, ref done);
    }

    /// <summary>Applies a run of mutations and counts those applied, even if one throws.</summary>
    /// <returns>The size of the mutations, in bytes.</returns>
    internal static int Apply(ShardStore store, SessionTable sessions, in LogSlice slice, ref int done)
    {
        ReadOnlySpan<byte> rest = slice.Bytes;
        while (done < slice.Count)
        {
            CacheHints.Prefetch(rest, Math.Min(rest.Length, WindowBytes) / CacheHints.LineBytes);
            int bytes = TryApplySets(store, sessions, slice, rest, ref done);
            rest = rest[(bytes > 0 ? bytes : ApplyAny(store, sessions, slice, rest, ref done))..];
        }

        return slice.Bytes.Length - rest.Length;
    }

    /// <summary>Applies a window of sets of one keyspace from the start of <paramref name="rest"/>.</summary>
    /// <returns>Their size, or 0 if there are too few for their cache misses to overlap.</returns>
    private static int TryApplySets(ShardStore store, SessionTable sessions, in LogSlice slice, ReadOnlySpan<byte> rest, ref int done)
    {
        if (!SetMutation.TryRead(rest, 0, out SetMutation first) || store.Find(first.Keyspace) is not { } keyspace)
            return 0;
        Window<SetMutation> sets = default;
        Window<ulong> hashes = default;
        (int count, int end, int maxCount) = (0, 0, Math.Min(WindowMutations, slice.Count - done));
        while (count < maxCount && SetMutation.TryRead(rest, end, out SetMutation set) && set.Keyspace == keyspace.Id)
        {
            hashes[count] = KeyHash.Compute(rest.Slice(set.KeyStart, set.KeyLength));
            keyspace.PrefetchSlot(hashes[count]);
            sets[count++] = set;
            end = set.End;
        }

        if (count < Math.Min(maxCount, MinSets))
            return 0;
        foreach (ulong hash in hashes[..count])
            keyspace.PrefetchRecord(hash);
        for (int i = 0; i < count; i++, done++)
        {
            ref readonly SetMutation set = ref sets[i];
            ulong version = EntryVersion.Pack(slice.Epoch, slice.FirstOffset + done);
            keyspace.Set(rest.Slice(set.KeyStart, set.KeyLength), hashes[i], rest.Slice(set.ValueStart, set.ValueLength), set.ExpiryUnixMs, version);
            sessions.Record(set.Origin, keyspace.Id, clears: false, hashes[i], version, result: 0);
        }

        return end;
    }

    /// <summary>Applies a window of any mutations from the start of <paramref name="rest"/>, and returns their size.</summary>
    private static int ApplyAny(ShardStore store, SessionTable sessions, in LogSlice slice, ReadOnlySpan<byte> rest, ref int done)
    {
        int count = Math.Min(WindowMutations, slice.Count - done);
        Prefetch(store, rest, count);
        int end = 0;
        for (int i = 0; i < count; i++, done++)
        {
            Mutation mutation = Mutation.Read(rest[end..]);
            Apply(store, sessions, mutation, EntryVersion.Pack(slice.Epoch, slice.FirstOffset + done));
            end += mutation.Length;
        }

        return end;
    }

    /// <summary>Prefetches the entries of several mutations, so that their cache misses overlap.</summary>
    private static void Prefetch(ShardStore store, ReadOnlySpan<byte> rest, int count)
    {
        if (count < 2)
            return;
        Window<ulong> hashes = default;
        Window<int> keyspaces = default;
        int found = 0;
        for (int i = 0; i < count; i++)
        {
            Mutation mutation = Mutation.Read(rest);
            rest = rest[mutation.Length..];
            if (mutation.Kind is not (MutationKind.Set or MutationKind.Delete or MutationKind.Expire) || store.Find(mutation.Keyspace) is not { } keyspace)
                continue;
            hashes[found] = KeyHash.Compute(mutation.Key);
            keyspaces[found] = mutation.Keyspace;
            keyspace.PrefetchSlot(hashes[found++]);
        }

        for (int i = 0; i < found; i++)
            store.Find(keyspaces[i])!.PrefetchRecord(hashes[i]);
    }

    /// <summary>Applies one mutation.</summary>
    /// <exception cref="InvalidOperationException">The keyspace or session is unknown, so the log does not belong to this copy.</exception>
    public static void Apply(ShardStore store, SessionTable sessions, in Mutation mutation, ulong version)
    {
        switch (mutation.Kind)
        {
            case MutationKind.Barrier:
                return;
            case MutationKind.CreateKeyspace:
                store.GetOrCreate(mutation.Keyspace, Encoding.UTF8.GetString(mutation.Key));
                return;
            case MutationKind.OpenSession or MutationKind.EvictSession:
                sessions.Apply(mutation, version);
                return;
            case MutationKind.Compound:
                CompoundApplier.Apply(store, sessions, mutation, version);
                return;
        }

        Keyspace keyspace = store.Find(mutation.Keyspace)
            ?? throw new InvalidOperationException($"The mutation refers to keyspace {mutation.Keyspace}, which this copy does not have.");
        if (KeyspaceRemoval.Is(mutation))
        {
            store.Remove(mutation.Keyspace);
            return;
        }

        ulong hash = mutation.Kind == MutationKind.Clear ? 0 : KeyHash.Compute(mutation.Key);
        switch (mutation.Kind)
        {
            case MutationKind.Set:
                keyspace.Set(mutation.Key, hash, mutation.Value, mutation.ExpiryUnixMs, version);
                break;
            case MutationKind.Delete:
                keyspace.Delete(mutation.Key, hash, version);
                break;
            case MutationKind.Expire:
                keyspace.SetExpiry(mutation.Key, hash, mutation.ExpiryUnixMs, version);
                break;
            case MutationKind.Clear:
                keyspace.Clear(version);
                break;
            default:
                throw new InvalidOperationException($"Mutation kind {mutation.Kind} cannot be applied.");
        }

        if (!mutation.Origin.IsNone)
            sessions.Record(mutation.Origin, mutation.Keyspace, mutation.Kind == MutationKind.Clear, hash, version, mutation.Result);
    }

    /// <summary>Replaces <c>stackalloc</c>, which excludes a method with a loop from profile-guided optimization.</summary>
    [InlineArray(WindowMutations)]
    private struct Window<T>
    {
        private T _first;
    }
}
