using CsCheck;
using Grid.Formats.Mutations;
using Grid.Replication.Log;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Compares the log with a plain list.</summary>
public sealed class MutationLogTests
{
    private enum Act
    {
        Append,
        AppendSlice,
        NextEpoch,
        Read,
        Drop,
        Truncate,
        Reach,
        ReadRest,
    }

    [Fact]
    public void Whatever_is_appended_read_dropped_and_cut_it_is_what_a_list_would_hold() =>
        Gen.Select(Gen.Int[0, (int)Act.ReadRest], Gen.Int[0, 30_000], Gen.Int[0, 1000]).Array[1, 60].Sample(
            acts =>
            {
                using MutationLog log = new(startAfter: 10);
                Model model = new(log, 10);
                foreach ((int act, int size, int where) in acts)
                    model.Do((Act)act, size, where);
            },
            iter: 400);

    [Fact]
    public void The_journal_does_not_reuse_its_position_in_a_tail_that_was_replaced()
    {
        using MutationLog log = new(0);
        Append(log, 1, [1]);
        Append(log, 1, [2]);
        Assert.Equal(2, log.ReadRestOfChunk(1).Count);
        log.TruncateAfter(1);
        Append(log, 1, new byte[100]);
        Append(log, 1, [3]);
        Assert.Equal(log.Read(3, int.MaxValue).Bytes.ToArray(), log.ReadRestOfChunk(3).Bytes.ToArray());
    }

    [Fact]
    public void Reading_outside_the_log_throws()
    {
        using MutationLog log = new(0);
        Assert.Throws<ArgumentOutOfRangeException>(() => log.Read(1, 10).Count);
        Append(log, 1, [1, 2]);
        Assert.Throws<ArgumentOutOfRangeException>(() => log.Read(2, 10).Count);
        Assert.Equal(1, log.Read(1, 0).Count);
    }

    [Fact]
    public void The_newest_mutation_is_never_dropped_whatever_its_size()
    {
        using MutationLog log = new(0);
        Append(log, 1, new byte[500_000]);
        log.DropBefore(2, 1000);
        Assert.Equal(1, log.FirstOffset);
        Append(log, 1, new byte[500_000]);
        log.DropBefore(2, 1000);
        Assert.Equal(2, log.FirstOffset);
    }

    /// <summary>
    /// A large value gets a chunk of the next pool size and shares it with later mutations: 1 MiB here, 128 MiB for the largest value.
    /// </summary>
    [Fact]
    public void Bytes_behind_a_large_mutation_do_not_include_a_share_of_it()
    {
        using MutationLog log = new(0);
        Append(log, 1, new byte[600_000]);
        for (int i = 0; i < 100; i++)
            Append(log, 1, new byte[10]);
        long small = log.Bytes - log.BytesFrom(101);
        Assert.InRange(log.BytesFrom(2), 100 * 10, 100 * 40);
        Assert.Equal(log.Bytes - small + (99 * log.BytesFrom(101)), log.BytesFrom(2));
        log.TruncateAfter(50);
        Append(log, 1, new byte[300_000]);
        Append(log, 1, [1]);
        Assert.InRange(log.BytesFrom(52), 1, 40);
        Assert.InRange(log.BytesFrom(51), 300_000, 300_080);
    }

    [Fact]
    public void A_hold_lasts_until_it_exceeds_its_limit_or_is_released()
    {
        using MutationLog log = new(0);
        for (int i = 0; i < 10; i++)
            Append(log, 1, new byte[100_000]);
        LogHold hold = new(bytesMax: 650_000) { After = 4 };
        log.Hold = hold;
        log.DropBefore(11, 0);
        Assert.Equal((5, 10), (log.FirstOffset, log.EndOffset));

        // The hold also covers the mutations that replace a truncated tail.
        hold.After = 10;
        log.TruncateAfter(8);
        log.DropBefore(9, 0);
        Append(log, 2, new byte[100_000]);
        Append(log, 2, new byte[100_000]);
        log.DropBefore(11, 0);
        Assert.Equal(9, log.FirstOffset);

        for (int i = 0; i < 5; i++)
            Append(log, 2, new byte[100_000]);
        log.DropBefore(log.EndOffset, 0);
        Assert.True(hold.IsOver);
        Assert.Null(log.Hold);
        Assert.Equal(log.EndOffset, log.FirstOffset);
    }

    [Fact]
    public void Mutations_that_do_not_follow_are_not_appended()
    {
        using MutationLog log = new(0);
        Assert.Throws<InvalidOperationException>(() => log.Append(new LogSlice { Epoch = 1, FirstOffset = 2, Count = 1, Bytes = new byte[] { 1 } }));
    }

    private static void Append(MutationLog log, long epoch, byte[] value)
    {
        Span<byte> room = log.Reserve(epoch, Mutation.LengthMax(1, value.Length));
        log.Commit(Mutation.WriteSet(room, 1, "k"u8, value, 0));
    }

    private sealed class Model(MutationLog log, long startAfter)
    {
        private readonly List<(long Epoch, byte[] Bytes)> _all = [];
        private long _epoch = 1;
        private long _nextRest;

        public void Do(Act act, int size, int where)
        {
            switch (act)
            {
                case Act.Append:
                    Append(log, _epoch, Value(size));
                    _all.Add((_epoch, Encode(Value(size))));
                    break;
                case Act.AppendSlice:
                    byte[][] mutations = [.. Enumerable.Range(0, 1 + (where % 4)).Select(i => Encode(Value(size / 4, i)))];
                    log.Append(new LogSlice { Epoch = _epoch, FirstOffset = log.EndOffset + 1, Count = mutations.Length, Bytes = mutations.SelectMany(bytes => bytes).ToArray() });
                    _all.AddRange(mutations.Select(bytes => (_epoch, bytes)));
                    break;
                case Act.NextEpoch:
                    _epoch++;
                    break;
                case Act.Read:
                    Read(where, size);
                    break;
                case Act.ReadRest:
                    ReadRest(where);
                    break;
                case Act.Drop:
                    long before = startAfter + 1 + (_all.Count * where / 1000);
                    long first = log.FirstOffset;
                    log.DropBefore(before, size);
                    Assert.True(log.FirstOffset == first || log.FirstOffset <= before);
                    break;
                case Act.Truncate:
                    long to = Math.Max(log.FirstOffset - 1, startAfter + (_all.Count * where / 1000));
                    log.TruncateAfter(to);
                    _all.RemoveRange((int)Math.Min(to - startAfter, _all.Count), _all.Count - (int)Math.Min(to - startAfter, _all.Count));
                    break;
                case Act.Reach:
                    long wanted = startAfter + 1 + ((log.FirstOffset - startAfter - 1) * where / 1000);
                    log.Older = new Dropped(_all, startAfter);
                    Assert.True(log.Reaches(wanted));
                    Assert.Equal(wanted, log.FirstOffset);
                    break;
            }

            Assert.Equal(startAfter + _all.Count, log.EndOffset);
            long from = log.FirstOffset + ((log.EndOffset + 2 - log.FirstOffset) * where / 1000);
            Assert.Equal(_all.Skip((int)(from - startAfter - 1)).Sum(mutation => mutation.Bytes.Length), log.BytesFrom(from));
            Assert.Equal(_all.Skip((int)(log.FirstOffset - startAfter - 1)).Sum(mutation => mutation.Bytes.Length), log.Bytes);
        }

        private void Read(int where, int bytesMax)
        {
            if (log.FirstOffset > log.EndOffset)
                return;
            long from = log.FirstOffset + ((log.EndOffset - log.FirstOffset) * where / 1000);
            long last = from + (where % 5);
            LogSlice slice = log.Read(from, bytesMax, last);
            Assert.True(slice.Count >= 1 && slice.FirstOffset == from && from + slice.Count - 1 <= last);
            byte[] expected = [.. _all.Skip((int)(from - startAfter - 1)).Take(slice.Count).SelectMany(mutation => mutation.Bytes)];
            Assert.True(slice.Bytes.SequenceEqual(expected));
            Assert.True(slice.Count == 1 || slice.Bytes.Length <= bytesMax);
            for (int i = 0; i < slice.Count; i++)
                Assert.Equal(_all[(int)(from - startAfter - 1) + i].Epoch, slice.Epoch);
        }

        /// <summary>Continues after the previous read, as the journal does, if the log still has that offset.</summary>
        private void ReadRest(int where)
        {
            if (log.FirstOffset > log.EndOffset)
                return;
            long from = log.Holds(_nextRest) ? _nextRest : log.FirstOffset + ((log.EndOffset - log.FirstOffset) * where / 1000);
            LogSlice slice = log.ReadRestOfChunk(from);
            byte[] expected = [.. _all.Skip((int)(from - startAfter - 1)).Take(slice.Count).SelectMany(mutation => mutation.Bytes)];
            Assert.NotEmpty(expected);
            Assert.True(slice.Bytes.SequenceEqual(expected));
            _nextRest = from + slice.Count;
        }

        private byte[] Value(int size, int salt = 0)
        {
            byte[] value = new byte[size];
            Array.Fill(value, (byte)(_all.Count + salt));
            return value;
        }

        private static byte[] Encode(byte[] value)
        {
            byte[] room = new byte[Mutation.LengthMax(1, value.Length)];
            return room[..Mutation.WriteSet(room, 1, "k"u8, value, 0)];
        }
    }

    /// <summary>Supplies the mutations that the log has dropped.</summary>
    private sealed class Dropped(List<(long Epoch, byte[] Bytes)> all, long startAfter) : IOlderMutations
    {
        public MutationLog Read(long offset, MutationLog before)
        {
            MutationLog older = new(offset - 1);
            while (older.EndOffset < before.FirstOffset - 1)
            {
                (long epoch, byte[] bytes) = all[(int)(older.EndOffset - startAfter)];
                older.Append(new LogSlice { Epoch = epoch, FirstOffset = older.EndOffset + 1, Count = 1, Bytes = bytes });
            }

            return older;
        }
    }
}
