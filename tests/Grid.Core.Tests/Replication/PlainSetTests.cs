using System.Text;
using CsCheck;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that the short paths for plain sets give exactly the results of the general ones.</summary>
public sealed class PlainSetTests
{
    private static readonly Gen<int> Lengths = Gen.Frequency((20, Gen.Int[0, 200]), (1, Gen.Int[16_380, 16_388]));

    private static readonly Gen<Op> Operations = Gen.Select(Gen.Int[0, 30], Gen.Int[0, 12], Lengths, Gen.Int[0, 20], static (kind, key, length, extra) =>
        (kind switch
        {
            0 => Op.Get($"k{key}"),
            1 => Op.Delete($"k{key}"),
            2 => Op.Set($"k{key}") with { Condition = WriteCondition.IfAbsent },
            3 => Op.Set(new string('k', key * 20)),
            4 => Op.Set($"k{key}") with { TimeToLiveMs = long.MaxValue },
            _ => Op.Set($"k{key}", new string('v', length)) with { TimeToLiveMs = extra < 4 ? 30 + extra : 0 },
        }) with
        { Keyspace = extra == 20 ? "other" : "ks" });

    private static readonly Gen<PrimaryOptions> Options = Gen.Select(
        AnyOf(1, 5, 16_384),
        AnyOf(8L, 262_144L),
        AnyOf(3_000L, 64L << 20),
        Gen.Bool,
        static (entries, allEntries, uncommitted, hasLowLimits) => new PrimaryOptions
        {
            Replicas = 1,
            MinInSync = 1,
            SessionEntriesMax = entries,
            SessionEntriesTotalMax = allEntries,
            UncommittedBytesMax = uncommitted,
            KeyBytesMax = hasLowLimits ? 150 : 1000,
            ValueBytesMax = hasLowLimits ? 150 : 1 << 20,
        });

    private static readonly Gen<Step> Steps = Gen.Select(
        Operations.Array[1, 80], Gen.ULong[7, 8], Gen.Enum<WriteDurability>(), Gen.Int[0, 9], static (operations, client, durability, chance) =>
            new Step(operations, client, durability, chance));

    private static readonly Gen<Corruption> Corruptions = Gen.Select(
        Gen.Int[0, 24], Gen.Int[0, 8], AnyOf(0, 0, 0, 1, 9), static (at, bit, cut) => new Corruption(at, (byte)(1 << bit), cut));

    [Fact]
    public void A_primary_replies_logs_and_records_the_same_for_plain_sets_as_for_other_sets() =>
        Gen.Select(Options, Steps.Array[1, 12]).Sample(
            (options, steps) =>
            {
                // Without a condition, this flag changes nothing but the path that a set takes.
                Run plain = new(options, OperationFlags.None), general = new(options, OperationFlags.ReturnExisting);
                foreach (Step step in steps)
                {
                    plain.Do(step);
                    general.Do(step);
                    Assert.Equal(general.Replies, plain.Replies);
                    Assert.Equal(Describe(general.Copy), Describe(plain.Copy));
                }

                Assert.Equal(BytesOf(general.Copy.Log), BytesOf(plain.Copy.Log));
            },
            iter: 300);

    [Fact]
    public void A_replica_that_applies_in_any_steps_ends_with_the_state_of_the_primary() =>
        Gen.Select(Steps.Array[1, 8], Gen.Int[1, 100]).Sample(
            (steps, stride) =>
            {
                Run primary = new(new PrimaryOptions { Replicas = 1 }, OperationFlags.None);
                foreach (Step step in steps)
                    primary.Do(step);
                using ShardCopy replica = PrimaryRig.NewCopy("b");
                while (replica.Log.EndOffset < primary.Copy.Log.EndOffset)
                    replica.Append(primary.Copy.Log.Read(replica.Log.EndOffset + 1, 3000));
                while (replica.Applied < replica.Log.EndOffset)
                    Assert.InRange(replica.ApplyUpTo(replica.Applied + stride), 1, stride);
                Assert.Equal(Describe(primary.Copy), Describe(replica));
            },
            iter: 200);

    [Fact]
    public void A_set_that_finds_no_memory_ends_a_run_of_plain_sets_and_leaves_no_trace()
    {
        ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), new PagePool { SlabsMost = 2 })
        {
            State = CopyState.Complete,
            Lineage = PrimaryRig.Lineage,
        };
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0, MinInSync = 0 }, copy);
        Ticket first = rig.Execute(Requests.Build([Op.Set("a")], number: 1, firstOperation: 1));
        Assert.Equal(OperationStatus.Ok, first.Done.Only.Status);
        long end = copy.Log.EndOffset;

        // The larger value needs pages of another size, and the pool has no slab left for them.
        Op[] sets = [Op.Set("a", "1"), Op.Set("b", new string('v', 3000)), Op.Set("a", "2")];
        Answer answer = rig.Execute(Requests.Build(sets, number: 2, firstOperation: 2)).Done;
        Assert.Equal([OperationStatus.Ok, OperationStatus.Overloaded, OperationStatus.Ok], answer.Results.Select(static result => result.Status));
        Assert.Equal((end + 2, 1, 3), (copy.Log.EndOffset, copy.Store.Entries, copy.Sessions.Entries));
    }

    [Fact]
    public void A_request_that_decodes_as_a_plain_set_decodes_as_the_same_operation() =>
        Gen.Select(Gen.Int[0, 300], Lengths, Gen.Long[-1, 1], Corruptions).Sample(
            (keyLength, valueLength, timeToLive, corruption) =>
            {
                PooledBuffer request = Requests.Build([Op.Set(new string('k', keyLength), new string('v', valueLength)) with { TimeToLiveMs = timeToLive }]);
                Assert.True(new OperationReader(request.Span, 1).IsAtSet(out _, out ReadOnlySpan<byte> intact));
                Assert.Equal(valueLength < 16_384 && timeToLive >= 0, PlainSet.TryRead(intact, 0, out _));
                byte[] bytes = corruption.Apply(intact);
                if (!PlainSet.TryRead(bytes, 0, out PlainSet set))
                    return;
                Assert.True(new OperationReader([.. request.Span[..^intact.Length], .. bytes], 1).TryRead(out Operation read));
                Assert.Equal((OperationKind.Set, OperationFlags.None, WriteCondition.None, false), (read.Kind, read.Flags, read.Condition, read.IsRefused));
                Assert.Equal(read.Key, bytes.AsSpan(set.KeyStart, set.KeyLength));
                Assert.Equal(read.Value, bytes.AsSpan(set.ValueStart, set.ValueLength));
                Assert.Equal(read.TimeToLiveMs, set.TimeToLiveMs);
            },
            iter: 3000);

    [Fact]
    public void A_log_that_decodes_as_a_set_mutation_decodes_as_the_same_mutation() =>
        Gen.Select(Gen.Int[0, 300], Lengths, Gen.Int[0, 59], Gen.Long[-1, 1], Corruptions).Sample(
            (keyLength, valueLength, numberBits, expiry, corruption) =>
            {
                byte[] log = new byte[Mutation.LengthMax(keyLength, valueLength)];
                MutationOrigin origin = new(keyLength, 1L << numberBits, Floor: numberBits);
                int length = Mutation.WriteSet(log, numberBits * 5, new byte[keyLength], new byte[valueLength], expiry, origin);
                Assert.Equal(valueLength < 16_384 && expiry >= 0, SetMutation.TryRead(log.AsSpan(0, length), 0, out _));
                byte[] bytes = corruption.Apply(log.AsSpan(0, length));
                if (!SetMutation.TryRead(bytes, 0, out SetMutation set))
                    return;
                Mutation read = Mutation.Read(bytes);
                Assert.Equal(
                    (MutationKind.Set, set.Origin, 0, set.Keyspace, set.KeyLength, set.ValueLength, set.ExpiryUnixMs, set.End),
                    (read.Kind, read.Origin, read.Result, read.Keyspace, read.Key.Length, read.Value.Length, read.ExpiryUnixMs, read.Length));
            },
            iter: 3000);

    [Fact]
    public void A_truncated_set_mutation_has_no_length()
    {
        byte[] log = new byte[Mutation.LengthMax(200, 200)];
        int length = Mutation.WriteSet(log, 1, new byte[200], new byte[200], 0, new MutationOrigin(1, 1000, 1));
        Assert.Equal(length, Mutation.LengthOf(log));
        Assert.All(Enumerable.Range(0, length), cut => Assert.Throws<MalformedException>(() => Mutation.LengthOf(log.AsSpan(0, cut))));
    }

    private static Gen<T> AnyOf<T>(params T[] values) => Gen.Int[0, values.Length - 1].Select(index => values[index]);

    private static (long, long, ulong, ulong, long, string) Describe(ShardCopy copy)
    {
        List<string> entries = [];
        foreach (Keyspace keyspace in copy.Store.Keyspaces)
        {
            foreach (byte[] key in Enumerable.Range(0, 13).Select(static i => Encoding.ASCII.GetBytes($"k{i}")))
            {
                if (keyspace.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView entry) != EntryState.Missing)
                    entries.Add($"{keyspace.Name}/{key[^1]}={entry.Value.Length},{entry.Version},{entry.ExpiryUnixMs}");
            }
        }

        return (copy.Applied, copy.Store.Entries, copy.Store.LastVersion, copy.Sessions.Digest(), copy.Sessions.Entries, string.Join(' ', entries));
    }

    private static byte[] BytesOf(MutationLog log)
    {
        List<byte> bytes = [];
        for (long offset = log.FirstOffset; offset <= log.EndOffset; offset++)
            bytes.AddRange(log.Read(offset, 0).Bytes);
        return [.. bytes];
    }

    /// <summary>Flips a bit near the start, where the lengths are, and removes bytes from the end.</summary>
    private sealed record Corruption(int Position, byte Mask, int CutBytes)
    {
        public byte[] Apply(ReadOnlySpan<byte> intact)
        {
            byte[] bytes = intact[..^CutBytes].ToArray();
            bytes[Position % bytes.Length] ^= Mask;
            return bytes;
        }
    }

    /// <param name="Operations">The batch.</param>
    /// <param name="Client">Its client.</param>
    /// <param name="Durability">Its durability.</param>
    /// <param name="Chance">Decides whether the batch is repeated, and what happens after it.</param>
    private sealed record Step(Op[] Operations, ulong Client, WriteDurability Durability, int Chance);

    /// <summary>A primary with one replica, whose sets without a condition get the given flags.</summary>
    private sealed class Run(PrimaryOptions options, OperationFlags flags)
    {
        private readonly PrimaryRig _rig = new PrimaryRig(options).With("b");
        private readonly Dictionary<ulong, (long Batches, long Operations, long Settled)> _sent = [];
        private readonly List<Ticket> _tickets = [];

        public ShardCopy Copy => _rig.Copy;

        /// <summary>The reply to each batch so far, or null while it waits.</summary>
        public IEnumerable<string?> Replies => _tickets.Select(static ticket => ticket.Answer is { } answer
            ? $"{answer.Status} {string.Join(' ', answer.Results.Select(static r => (r.Status, r.Value, r.Version, r.ExpiryUnixMs, r.Number)))}"
            : null);

        public void Do(Step step)
        {
            (long batches, long operations, long settled) = _sent.GetValueOrDefault(step.Client);
            settled = step.Chance % 2 == 0 ? operations : settled;
            Op[] batch = [.. step.Operations.Select(op => op is { Kind: OperationKind.Set, Condition: WriteCondition.None } ? op with { Flags = flags } : op)];
            for (int attempt = 0; attempt < (step.Chance < 2 ? 2 : 1); attempt++)
            {
                _tickets.Add(_rig.Execute(Requests.Build(
                    batch, step.Durability, step.Client, ++batches, firstOperation: operations + 1, settledBelow: settled + 1, repeats: attempt > 0)));
            }

            _sent[step.Client] = (batches, operations + batch.Length, settled);
            if (_rig.Writing is not null)
                _rig.RecordLands();
            if (step.Chance >= 4)
                _rig.Acknowledge("b", persisted: step.Chance >= 6 ? Copy.Log.EndOffset : null);
            if (step.Chance >= 6)
                _rig.Persisted();
            _rig.WallAheadMs = step.Chance;
            _rig.PassTime(20);
        }
    }
}
