using Grid.Server.Backups;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Tests.Server.Backups;

public sealed class EpochReservationTests : IDisposable
{
    private const long Estimate = 5000;

    private static readonly DateTimeOffset Saved = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);

    private readonly MemoryStore _store = new() { LosesReplies = true };

    public void Dispose() => _store.Dispose();

    [Fact]
    public async Task Restores_at_one_instant_get_rising_epochs_and_leave_few_files()
    {
        long last = 0;
        for (int restore = 0; restore < 1000; restore++)
        {
            long epoch = (await ReserveAsync(Saved)).Epoch;
            Assert.InRange(epoch, last + (restore < 64 ? 512 : 4), 50_000);
            last = epoch;
        }

        Assert.InRange(_store.Files.Count, 1, 9);
    }

    [Theory]
    [InlineData(0, 9512)]
    [InlineData(1, Estimate)]
    public async Task A_stored_reservation_counts_unless_the_restored_data_is_newer(int laterMs, long expected)
    {
        _store.Files["restore-epoch-9000"] = "1800000000000 0123456789abcdef0123456789abcdef"u8.ToArray();
        Assert.Equal((expected, null), await ReserveAsync(Saved.AddMilliseconds(laterMs)));
    }

    [Fact]
    public async Task A_concurrent_restore_keeps_its_range()
    {
        int calls = 0;
        _store.BeforeCall = () => ++calls == 2 ? ReserveAsync(Saved) : Task.CompletedTask;
        Assert.Equal((Estimate + 512, null), await ReserveAsync(Saved));
    }

    [Fact]
    public async Task A_location_that_refuses_the_record_does_not_stop_the_restore()
    {
        _store.BeforeCall = static () => throw new IOException("Access denied.");
        Assert.Equal((Estimate, "Access denied"), await ReserveAsync(Saved));
    }

    [Theory]
    [InlineData(0, 3)]
    [InlineData(30, 3)]
    [InlineData(3650, 16)]
    public void The_estimate_rises_within_minutes(int days, int minutes) => Assert.InRange(
        EpochReservation.Estimate(1, new TimeSpan(days, 0, minutes, 0)),
        EpochReservation.Estimate(1, TimeSpan.FromDays(days)) + 1,
        500_000);

    private Task<(long Epoch, string? Problem)> ReserveAsync(DateTimeOffset time) =>
        EpochReservation.ReserveAsync(new BackupDirectory(_store), Estimate, time, time, TestContext.Current.CancellationToken);
}
