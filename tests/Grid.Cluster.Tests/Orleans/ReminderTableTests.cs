using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Tests the reminder table with the cases of the Orleans test suite.</summary>
[Collection(SharedGrains.Name)]
public sealed class ReminderTableTests(GrainSilo silo)
{
    /// <summary>A distant due time, so that no reminder fires for these nonexistent grains.</summary>
    private static readonly DateTime Far = new(2100, 1, 2, 3, 4, 5, DateTimeKind.Utc);

    /// <summary>Distinguishes this class's grains from those of other tests.</summary>
    private readonly GrainType _type = GrainType.Create($"reminded-{Guid.NewGuid():N}");

    private IReminderTable Table => silo.Host.Services.GetRequiredService<IReminderTable>();

    [Fact]
    public async Task A_reminder_is_read_back_and_removed_by_its_newest_ETag_only()
    {
        ReminderEntry reminder = New(0, "foo/bar\\#b_a_z?");
        string? old = await Table.UpsertRow(reminder);
        ReminderEntry? read = await Table.ReadRow(reminder.GrainId, reminder.ReminderName);
        Assert.Equal((reminder.GrainId, reminder.ReminderName, Far, reminder.Period, old), (read!.GrainId, read.ReminderName, read.StartAt, read.Period, read.ETag));
        Assert.Equal(DateTimeKind.Utc, read.StartAt.Kind);

        reminder.StartAt = Far.AddTicks(1);
        string newest = (await Table.UpsertRow(reminder))!;
        Assert.Equal(reminder.StartAt, (await Table.ReadRow(reminder.GrainId, reminder.ReminderName))!.StartAt);
        Assert.False(await Table.RemoveRow(reminder.GrainId, reminder.ReminderName, old!));
        Assert.False(await Table.RemoveRow(reminder.GrainId, "another", newest));
        Assert.True(await Table.RemoveRow(reminder.GrainId, reminder.ReminderName, newest));
        Assert.False(await Table.RemoveRow(reminder.GrainId, reminder.ReminderName, newest));
        Assert.Null(await Table.ReadRow(reminder.GrainId, reminder.ReminderName));
    }

    [Fact]
    public async Task Concurrently_written_reminders_each_have_their_own_ETag()
    {
        string?[] tags = await Task.WhenAll(Enumerable.Range(0, 25).Select(_ => Table.UpsertRow(New(0, "same"))));
        Assert.Equal(25, tags.Distinct().Count());
    }

    [Fact]
    public async Task A_grains_reminders_are_its_own()
    {
        ReminderEntry[] reminders = [New(1, "a"), New(1, "b/c"), New(10, "a")];
        foreach (ReminderEntry reminder in reminders)
            await Table.UpsertRow(reminder);
        Assert.Equal(["a", "b/c"], (await Table.ReadRows(reminders[0].GrainId)).Reminders.Select(static row => row.ReminderName).Order());
        Assert.Empty((await Table.ReadRows(New(2, "a").GrainId)).Reminders);
    }

    /// <summary>Each silo serves the grains in its range of the ring, so no grain may be omitted.</summary>
    [Fact]
    public async Task A_range_has_the_reminders_of_all_grains_whose_hash_is_in_it()
    {
        ReminderEntry[] reminders = [.. Enumerable.Range(0, 500).Select(i => New(i, "a"))];
        await Parallel.ForEachAsync(reminders, TestContext.Current.CancellationToken, async (reminder, token) => await Table.UpsertRow(reminder, token));
        Assert.Equal(500, (await InRangeAsync(0, 0)).Length);
        Assert.Equal(500, (await InRangeAsync(0, uint.MaxValue)).Length);

        Random random = new(1);
        for (int i = 0; i < 100; i++)
        {
            uint begin = (uint)random.NextInt64(1L << 32);
            uint end = i % 2 == 0 ? (uint)random.NextInt64(1L << 32) : begin + (uint)random.Next(1 << 29);
            IRingRange range = RangeFactory.CreateRange(begin, end);
            Assert.Equal(reminders.Select(static reminder => reminder.GrainId).Where(range.InRange).Order(), await InRangeAsync(begin, end));
        }
    }

    private async Task<GrainId[]> InRangeAsync(uint begin, uint end) =>
        [.. (await Table.ReadRows(begin, end)).Reminders.Select(static row => row.GrainId).Where(grain => grain.Type == _type).Order()];

    private ReminderEntry New(int grain, string name) =>
        new() { GrainId = GrainId.Create(_type, GrainIdKeyExtensions.CreateIntegerKey(grain, "key/ext")), ReminderName = name, StartAt = Far, Period = TimeSpan.FromMinutes(1) };
}
