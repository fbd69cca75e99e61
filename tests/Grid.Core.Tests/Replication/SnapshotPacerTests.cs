using Grid.Replication.Pairs;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Runs the pacer against a model of a link on which writes wait behind the pieces of four snapshots.</summary>
public sealed class SnapshotPacerTests
{
    private const int ChunkBytes = 256 << 10;
    private const int Snapshots = 4;

    private readonly SnapshotPacer _pacer = new();
    private TimeSpan _now = TimeSpan.FromHours(1);

    [Theory]
    [InlineData(50e6, 0.1)]
    [InlineData(125e6, 0.1)]
    [InlineData(125e6, 2)]
    [InlineData(25e6, 20)]
    public void Pieces_keep_the_link_busy_without_a_long_queue(double bytesPerSecond, double distanceMs)
    {
        double QueueMs(int piece) => (1000.0 * Snapshots * piece / bytesPerSecond) - distanceMs;
        Answer(distanceMs);
        Run(seconds: 1, piece => distanceMs + Math.Max(0, QueueMs(piece)));

        List<int> pieces = Run(seconds: 5, piece => distanceMs + Math.Max(0, QueueMs(piece)));

        Assert.InRange(pieces.Average(QueueMs), -0.1 * distanceMs, 2.5);
        Assert.InRange(pieces.Max(QueueMs), 0, 2.5 + (distanceMs / 4));
    }

    [Fact]
    public void Pieces_do_not_shrink_below_the_minimum()
    {
        Answer(0.1);

        Assert.Equal(SnapshotPacer.MinPieceBytes, Run(seconds: 1, static _ => 10)[^1]);
    }

    [Theory]
    [InlineData(15, 60_000)]
    [InlineData(500, ChunkBytes)]
    public void A_long_route_keeps_a_minimum_rate_while_all_writes_are_late(double distanceMs, int pieceBytes)
    {
        Answer(distanceMs);

        Assert.Equal(pieceBytes, Run(seconds: 1, _ => 2 * distanceMs).Min());
    }

    [Fact]
    public void The_jitter_of_a_long_route_does_not_shrink_pieces()
    {
        Answer(40);

        Assert.Equal(ChunkBytes, Run(seconds: 1, static _ => 44)[^1]);
    }

    [Theory]
    [InlineData(0.3, SnapshotPacer.EfficientPieceBytes)]
    [InlineData(9, SnapshotPacer.MinPieceBytes)]
    public void Late_writes_make_pieces_small_only_if_the_network_has_a_queue(double queueDelayMs, int pieceBytes)
    {
        Answer(0.1);

        Assert.Equal(pieceBytes, Run(seconds: 1, static _ => 10, TimeSpan.FromMilliseconds(queueDelayMs))[^1]);
    }

    [Fact]
    public void Delays_that_spare_some_writes_do_not_shrink_pieces()
    {
        int write = 0;
        Answer(0.1);

        Assert.Equal(ChunkBytes, Run(seconds: 1, _ => ++write % 3 == 0 ? 0.2 : 8)[^1]);
    }

    [Fact]
    public void There_is_no_limit_without_writes()
    {
        _pacer.OnAnswered(TimeSpan.FromMilliseconds(1), hasWrites: false, _now);
        Assert.Equal(ChunkBytes, _pacer.NextPieceBytes(ChunkBytes, _now));

        Answer(0.1);
        Assert.Equal(SnapshotPacer.FirstPieceBytes, _pacer.NextPieceBytes(ChunkBytes, _now));

        _now += TimeSpan.FromSeconds(2);
        Assert.Equal(ChunkBytes, _pacer.NextPieceBytes(ChunkBytes, _now));
    }

    [Fact]
    public void A_longer_route_becomes_the_new_baseline()
    {
        Answer(0.1);

        Assert.Equal(ChunkBytes, Run(seconds: 35, static _ => 10)[^1]);
    }

    private void Answer(double roundTripMs) => _pacer.OnAnswered(TimeSpan.FromMilliseconds(roundTripMs), hasWrites: true, _now);

    /// <summary>Sends a piece and a write every millisecond, and returns the piece sizes.</summary>
    private List<int> Run(int seconds, Func<int, double> roundTripMsBehind, TimeSpan? queueDelay = null)
    {
        List<int> pieces = [];
        for (int ms = 0; ms < seconds * 1000; ms++)
        {
            pieces.Add(_pacer.NextPieceBytes(ChunkBytes, _now, queueDelay));
            _now += TimeSpan.FromMilliseconds(1);
            Answer(roundTripMsBehind(pieces[^1]));
        }

        return pieces;
    }
}
