using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that copies and links release their memory after the data was removed or the writes have stopped.</summary>
public sealed class ReleasedMemoryTests
{
    private const int Entries = 300;
    private const int PeriodMs = ObsoleteBacklog.PeriodMs;

    private static readonly string Value = new('v', 1000);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_primary_drops_its_backlog_after_a_clear_or_mass_expiry_but_keeps_later_mutations(bool expires)
    {
        PrimaryRig rig = Filled();
        if (expires)
            rig.Do([.. Enumerable.Range(0, Entries).Select(static i => Op.Expire($"k{i}", 1))]);
        else
            rig.Do(Op.Clear());
        rig.Wait(PeriodMs + 100);
        Assert.Equal(1, rig.Copy.Log.FirstOffset);
        long removedAt = rig.Copy.Log.EndOffset;
        rig.Do(Op.Set("later"));

        rig.Wait(PeriodMs);

        Assert.Equal(removedAt + 1, rig.Copy.Log.FirstOffset);
        Assert.True(rig.Copy.Log.Holds(removedAt + 1));
    }

    [Fact]
    public void The_backlog_stays_if_much_of_the_data_remains()
    {
        PrimaryRig rig = Filled();
        rig.Do([.. Enumerable.Range(0, Entries * 2 / 3).Select(static i => Op.Delete($"k{i}"))]);
        rig.Wait(3 * PeriodMs);
        Assert.Equal(1, rig.Copy.Log.FirstOffset);
    }

    [Fact]
    public void A_backlog_without_an_age_limit_stays()
    {
        PrimaryRig rig = Filled(backlogMsMax: 0);
        rig.Do(Op.Clear());
        rig.Wait(3 * PeriodMs);
        Assert.Equal(1, rig.Copy.Log.FirstOffset);
    }

    [Fact]
    public void A_slow_reader_keeps_its_unread_mutations_until_it_stops_reading()
    {
        PrimaryRig rig = Filled();
        rig.Do(Op.Clear());
        for (long offset = 100; offset < 108; offset++)
        {
            Assert.Equal(offset, rig.Copy.Log.Read(offset, bytesMax: 1).FirstOffset);
            rig.Wait(PeriodMs / 2);
        }

        rig.Wait(2 * PeriodMs);
        Assert.Equal(0, rig.Copy.Log.Bytes);
    }

    [Fact]
    public void A_replica_drops_its_backlog_after_a_clear()
    {
        ReplicaRig rig = new ReplicaRig(new ReplicaOptions { ReplicaTimeoutMs = 10 * PeriodMs }).Attach();
        rig.Load(snapshot: 1, baseOffset: 1);
        rig.Mutations(first: 2, Entries, committed: Entries + 1, value: Value);
        rig.Wait(3 * PeriodMs);
        Assert.InRange(rig.Core.Copy.Log.Bytes, Entries * Value.Length, long.MaxValue);
        byte[] clear = new byte[100];
        rig.Command(LinkItemKind.Mutations, rig.Epoch, Entries + 2, 1, clear[..Mutation.WriteClear(clear, 1)], committed: Entries + 2);

        rig.Wait(2 * PeriodMs + 100);

        Assert.Equal(0, rig.Core.Copy.Log.Bytes);
        Assert.Equal(Entries + 2, rig.Core.Copy.Applied);
    }

    /// <summary>Either side can shrink alone, as when the other runs an earlier release.</summary>
    [Theory]
    [InlineData(true, true, 300_000)]
    [InlineData(true, false, 300_000)]
    [InlineData(false, true, 300_000)]
    [InlineData(false, true, 20_000)]
    public void A_compressed_stream_continues_after_it_was_idle(bool packerShrinks, bool unpackerShrinks, int itemBytes)
    {
        using CommandPacker packer = new(checksums: true);
        using CommandUnpacker unpacker = new(itemBytesMax: 1 << 20);
        byte[] item = new byte[itemBytes];
        new Random(1).NextBytes(item.AsSpan(itemBytes - 20_000));
        byte[] repeated = item[^20_000..];
        Transfer(item);
        for (long nowMs = 0; nowMs < 6 * Idleness.IdleMs; nowMs += Idleness.IdleMs)
        {
            foreach (long tickMs in (long[])[nowMs, nowMs + Idleness.IdleMs])
            {
                if (packerShrinks)
                    packer.ShrinkIfIdle(tickMs);
                if (unpackerShrinks)
                    unpacker.ShrinkIfIdle(tickMs);
            }

            // Random bytes compress only as a reference to the dictionary.
            Assert.Equal(packerShrinks, Transfer(repeated) >= repeated.Length);
        }

        int Transfer(byte[] mutations)
        {
            PooledBuffer packed = PooledBuffer.Rent(256);
            packer.Pack(mutations, packed);
            Assert.True(unpacker.Unpack(packed.Span).SequenceEqual(mutations));
            int length = packed.Length;
            packed.Release();
            return length;
        }
    }

    private static PrimaryRig Filled(long backlogMsMax = 3_600_000)
    {
        PrimaryRig rig = new(new PrimaryOptions { BacklogMsMax = backlogMsMax });
        rig.Copy.Log.Readers.NotePosition(long.MaxValue - 1);
        for (int i = 0; i < Entries; i++)
            rig.Do(Op.Set($"k{i}", Value));
        rig.Wait(50);
        return rig;
    }
}
