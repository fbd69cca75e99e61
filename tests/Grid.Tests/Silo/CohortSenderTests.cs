using Grid.Core.Tests.Formats;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Node.FullSync;
using Grid.Silo;
using Grid.Tests.Client;
using Grid.Tests.Streams;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests a cohort whose members accept pieces at different speeds, on virtual time.</summary>
public sealed class CohortSenderTests
{
    private const int StallMs = 2000;
    private const int ChunkBytes = 256 << 10;

    private readonly VirtualTime _time = new();
    private readonly List<(string Silo, string Problem)> _leftBehind = [];

    [Fact]
    public async Task All_members_get_the_same_pieces_in_order_and_then_the_end()
    {
        Taker[] takers = [new("a", _time, 5), new("b", _time, 9)];
        await SendAsync(takers, chunks: 20);
        Assert.Empty(_leftBehind);
        Assert.All(takers, taker => Assert.Equal(Enumerable.Range(1, 21).Select(sequence => (long)sequence), taker.Sequences));
        Assert.All(takers, taker => Assert.Equal(LinkItemKind.SnapshotEnd, taker.Kinds[^1]));
    }

    [Fact]
    public async Task A_chunk_is_split_for_the_member_with_the_smallest_limit_and_two_pieces_are_in_flight()
    {
        const int Limit = 20_000;
        Taker[] takers = [new("a", _time, 50), new("b", _time, 50) { PieceBytes = Limit }];
        byte[] payload = Samples.RandomBytes(ChunkBytes, seed: 1);
        PooledBuffer chunk = Chunk(LinkItem.HeadLength);
        chunk.Write(payload);

        await _time.RunAsync(() => NewSender(takers).SendAsync(chunk, TestContext.Current.CancellationToken).AsTask());

        Assert.All(takers, taker =>
        {
            Assert.Equal(payload, taker.Pieces.SelectMany(static piece => piece));
            Assert.All(taker.Pieces, static piece => Assert.InRange(piece.Length, Limit / 2, Limit));
            Assert.Equal(Enumerable.Range(1, taker.Pieces.Count).Select(static sequence => (long)sequence), taker.Sequences);
            Assert.InRange(taker.HeldMax, Limit, 2 * (Limit + LinkItem.HeadLength));
        });
    }

    [Theory]
    [InlineData(5, ChunkBytes / 2, ChunkBytes)]
    [InlineData(2 * StallMs, 1, ChunkBytes / 4)]
    public async Task The_pieces_of_a_retry_start_small_and_grow_only_on_a_fast_link(int chunkMs, int minLargest, int maxLargest)
    {
        Taker taker = new("a", _time, chunkMs);
        await _time.RunAsync(() => SendAllAsync(NewSender([taker], isRetry: true), 3, TestContext.Current.CancellationToken));
        Assert.Empty(_leftBehind);
        Assert.InRange(taker.Pieces[0].Length, 1, 16 << 10);
        Assert.InRange(taker.Pieces.Max(static piece => piece.Length), minLargest, maxLargest);
    }

    [Fact]
    public async Task Members_are_waited_for_side_by_side_and_not_one_after_the_other()
    {
        Taker[] takers = [new("a", _time, 50), new("b", _time, 50), new("c", _time, 50)];
        long began = _time.NowMs;
        await SendAsync(takers, chunks: 10);
        Assert.InRange(_time.NowMs - began, 500, 700);
    }

    [Fact]
    public async Task Data_in_flight_to_a_member_is_limited_by_its_speed()
    {
        Taker slow = new("a", _time, 100);
        await SendAsync([slow], chunks: 30);
        Assert.InRange(slow.HeldMax, 1, 3 * ChunkBytes);
    }

    [Fact]
    public async Task A_stalled_member_is_dropped_after_the_stall_time()
    {
        Taker stalls = new("b", _time, 5) { StallsAfter = 3 };
        Taker survivor = new("a", _time, 5);
        long began = _time.NowMs;
        await SendAsync([survivor, stalls], chunks: 40);
        Assert.Equal("b", Assert.Single(_leftBehind).Silo);
        Assert.StartsWith("it accepted no snapshot data for 2", _leftBehind[0].Problem, StringComparison.Ordinal);
        Assert.Equal(LinkItemKind.SnapshotEnd, survivor.Kinds[^1]);
        Assert.InRange(_time.NowMs - began, StallMs, StallMs + 1000);
    }

    [Fact]
    public async Task Members_get_heartbeats_while_they_wait_for_a_stalled_one()
    {
        Taker survivor = new("a", _time, 5);
        await SendAsync([survivor, new("b", _time, 5) { StallsAfter = 3 }], chunks: 40);
        Assert.InRange(survivor.LongestSilenceMs, 0, StallMs / 2);
    }

    [Fact]
    public async Task A_member_that_delays_the_others_most_of_the_time_is_dropped()
    {
        Taker fast = new("a", _time, 10);
        Taker slow = new("b", _time, 400);
        long began = _time.NowMs;
        await SendAsync([fast, slow], chunks: 100);
        Assert.Equal("b", Assert.Single(_leftBehind).Silo);
        Assert.Contains("cohort idle for 2", _leftBehind[0].Problem, StringComparison.Ordinal);
        Assert.Equal(101, fast.Sequences.Count - fast.Signs);
        Assert.InRange(_time.NowMs - began, 3000, 5000);
    }

    [Fact]
    public async Task A_slightly_slower_member_sets_the_pace()
    {
        Taker[] takers = [new("a", _time, 60), new("b", _time, 100)];
        await SendAsync(takers, chunks: 400);
        Assert.Empty(_leftBehind);
        Assert.All(takers, taker => Assert.Equal(LinkItemKind.SnapshotEnd, taker.Kinds[^1]));
    }

    [Fact]
    public async Task Two_equally_slow_members_delay_no_other()
    {
        await SendAsync([new("a", _time, 600), new("b", _time, 600)], chunks: 30);
        Assert.Empty(_leftBehind);
    }

    [Fact]
    public async Task A_lone_member_may_be_as_slow_as_it_likes_as_long_as_it_takes_something()
    {
        await SendAsync([new("a", _time, StallMs - 100)], chunks: 10);
        Assert.Empty(_leftBehind);
    }

    [Fact]
    public async Task A_member_whose_stream_fails_is_dropped_at_once_and_reported_with_the_reason()
    {
        Taker survivor = new("a", _time, 5);
        await SendAsync([survivor, new("b", _time, 5) { FailsAfter = 4 }], chunks: 20);
        Assert.Equal(("b", "the stream broke"), Assert.Single(_leftBehind));
        Assert.Equal(Enumerable.Range(1, 21).Select(sequence => (long)sequence), survivor.Sequences);
    }

    [Fact]
    public async Task A_departed_member_gets_nothing_more_and_is_not_reported()
    {
        Taker leaver = new("b", _time, 5) { LeavesAfter = 4 };
        Taker survivor = new("a", _time, 5);
        await SendAsync([survivor, leaver], chunks: 20);
        Assert.Empty(_leftBehind);
        Assert.Equal(4, leaver.Sequences.Count);
        Assert.Equal(21, survivor.Sequences.Count);
    }

    [Fact]
    public async Task A_member_that_stalls_at_the_end_is_dropped_and_the_others_complete()
    {
        Taker stalls = new("b", _time, 5) { StallsAtEnd = true };
        Taker survivor = new("a", _time, 5);
        long began = _time.NowMs;
        await SendAsync([survivor, stalls], chunks: 20);
        Assert.Equal("b", Assert.Single(_leftBehind).Silo);
        Assert.StartsWith("it accepted no snapshot data for 2", _leftBehind[0].Problem, StringComparison.Ordinal);
        Assert.True(survivor.HasAll);
        Assert.InRange(_time.NowMs - began, StallMs, StallMs + 1000);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Cancellation_while_a_member_is_late_ends_it_at_once_and_leaves_no_member_waiting(bool atTheEnd)
    {
        using CancellationTokenSource cancel = new();
        Taker stalls = new("b", _time, 5) { StallsAtEnd = atTheEnd, StallsAfter = atTheEnd ? int.MaxValue : 3 };
        long began = _time.NowMs;
        await _time.RunAsync(async () =>
        {
            CohortSender sender = NewSender([new("a", _time, 5), stalls]);
            Task sending = SendAllAsync(sender, 20, cancel.Token);
            await Task.Delay(TimeSpan.FromMilliseconds(StallMs / 2), _time);
            Assert.False(sending.IsCompleted);
            Cancel();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending);
        });
        Assert.Empty(_leftBehind);
        Assert.Equal(StallMs / 2, _time.NowMs - began);

        // Cancel synchronously. The asynchronous method uses the thread pool, which virtual time does not control.
        void Cancel() => cancel.Cancel();
    }

    [Fact]
    public async Task Under_a_pace_two_members_take_as_long_as_the_bytes_of_both_do()
    {
        const int ChunksPerSecond = 10, Chunks = 20;
        Taker[] takers = [new("a", _time, 5), new("b", _time, 5)];
        long began = _time.NowMs;
        await _time.RunAsync(() => SendAllAsync(NewSender(takers, ChunksPerSecond * ChunkBytes), Chunks, TestContext.Current.CancellationToken));
        Assert.Empty(_leftBehind);
        Assert.All(takers, static taker => Assert.True(taker.HasAll));

        // The first chunk is sent immediately.
        Assert.InRange(_time.NowMs - began, (Chunks - 1) * 2 * 1000 / ChunksPerSecond, (Chunks * 2 * 1000 / ChunksPerSecond) + 100);
    }

    [Fact]
    public async Task Members_get_heartbeats_under_a_slow_pace()
    {
        Taker[] takers = [new("a", _time, 5), new("b", _time, 5)];
        await _time.RunAsync(() => SendAllAsync(NewSender(takers, ChunkBytes / 4), 3, TestContext.Current.CancellationToken));
        Assert.Empty(_leftBehind);
        Assert.All(takers, static taker => Assert.InRange(taker.LongestSilenceMs, 1, StallMs / 2));
    }

    [Fact]
    public async Task A_chunk_that_waits_for_its_time_when_all_is_cancelled_is_not_sent_and_its_buffer_is_given_back()
    {
        using CancellationTokenSource cancel = new();
        Taker taker = new("a", _time, 5);
        PooledBuffer late = Chunk(ChunkBytes);
        await _time.RunAsync(async () =>
        {
            CohortSender sender = NewSender([taker], ChunkBytes);
            await sender.SendAsync(Chunk(ChunkBytes), TestContext.Current.CancellationToken);
            Task sending = sender.SendAsync(late, cancel.Token).AsTask();
            Assert.False(QueueBench.IsReturned(late));
            Cancel();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending);
        });
        Assert.True(QueueBench.IsReturned(late));
        Assert.Single(taker.Sequences);

        void Cancel() => cancel.Cancel();
    }

    /// <summary>
    /// One chunk is in transit while the next is sent. More would delay the command streams, and fewer would leave the connection idle.
    /// </summary>
    [Theory]
    [InlineData(128 << 10)]
    [InlineData(256 << 10)]
    [InlineData(1 << 20)]
    [InlineData(4 << 20)]
    public async Task Two_chunks_are_in_flight_regardless_of_their_size(int chunkBytes)
    {
        Taker slow = new("a", _time, 100);
        await _time.RunAsync(() => SendAllAsync(NewSender([slow]), 10, TestContext.Current.CancellationToken, chunkBytes));
        Assert.Empty(_leftBehind);
        Assert.InRange(slow.HeldMax, 2 * chunkBytes, (2 * chunkBytes) + (32 << 10));
    }

    [Fact]
    public async Task Members_get_heartbeats_while_the_next_piece_is_produced()
    {
        Taker taker = new("a", _time, 5);
        CohortSender sender = NewSender([taker]);
        int made = 0;
        await _time.RunAsync(async () => made = await sender.WhileProducingAsync(MakeAsync()));
        Assert.Equal(7, made);
        Assert.Equal(9, taker.Signs);
        Assert.InRange(taker.LongestSilenceMs, 1, StallMs / 2);

        async ValueTask<int> MakeAsync()
        {
            await Task.Delay(TimeSpan.FromMilliseconds(4900), _time);
            return 7;
        }
    }

    [Theory]
    [InlineData(true, 20_000)]
    [InlineData(false, StallMs)]
    public async Task A_paused_member_is_awaited_unless_it_keeps_another_idle(bool isAlone, int waitMs)
    {
        Taker paused = new("b", _time, 5) { StallsAfter = 3 };
        CohortSender sender = NewSender(isAlone ? [paused] : [paused, new("a", _time, 5)], maxPauseMs: 20_000);
        long began = _time.NowMs;
        await _time.RunAsync(() => SendAllAsync(sender, 10, TestContext.Current.CancellationToken));
        Assert.Equal("b", Assert.Single(_leftBehind).Silo);
        Assert.InRange(_time.NowMs - began, waitMs, waitMs + 1000);
    }

    private Task SendAsync(Taker[] takers, int chunks) =>
        _time.RunAsync(() => SendAllAsync(NewSender(takers), chunks, TestContext.Current.CancellationToken));

    private static async Task SendAllAsync(CohortSender sender, int chunks, CancellationToken cancellation, int chunkBytes = ChunkBytes)
    {
        for (int i = 0; i < chunks; i++)
            await sender.SendAsync(Chunk(chunkBytes), cancellation);
        await sender.EndAsync(0, cancellation);
    }

    private CohortSender NewSender(Taker[] takers, int bytesPerSecond = 0, bool isRetry = false, int maxPauseMs = 0)
    {
        SyncRateLimiter limiter = new(new GridSettings(Options.Create(new GridOptions { SyncBytesPerSecondMax = bytesPerSecond })), _time);
        return new CohortSender([.. takers.Select(static taker => taker.Member)], new SnapshotItems(7, epoch: 1), limiter, TimeSpan.FromMilliseconds(StallMs), LeftBehind, _time)
        {
            IsRetry = isRetry,
            MaxPause = TimeSpan.FromMilliseconds(maxPauseMs),
        };
    }

    private Task LeftBehind(SyncMember member, string problem)
    {
        _leftBehind.Add((member.Identity.Silo, problem));
        return Task.CompletedTask;
    }

    private static PooledBuffer Chunk(int bytes)
    {
        PooledBuffer chunk = PooledBuffer.Rent(bytes);
        chunk.Advance(bytes);
        return chunk;
    }
}
