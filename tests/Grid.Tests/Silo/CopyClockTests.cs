using Grid.Node.Copies;
using Grid.Replication.Time;
using Grid.Silo;
using Grid.Tests.Client;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the scheduling of ticks for a silo's copies.</summary>
public sealed class CopyClockTests
{
    private static readonly long PeriodMs = (long)CopyClock.Period.TotalMilliseconds;

    private readonly VirtualTime _time = new();
    private readonly FailureLog _log = new();

    [Fact]
    public void Copies_are_woken_together_once_in_each_period_from_their_registration_on()
    {
        using CopyClock clock = new(_time, _log);
        List<long> first = [], second = [];
        using IDisposable one = clock.Wake(new Turns(), () => first.Add(_time.NowMs));
        long began = _time.NowMs;
        _time.AdvanceTo(began + (PeriodMs / 2));
        using IDisposable two = clock.Wake(new Turns(), () => second.Add(_time.NowMs));
        _time.AdvanceTo(began + (4 * PeriodMs));
        Assert.Equal([began + PeriodMs, began + (2 * PeriodMs), began + (3 * PeriodMs), began + (4 * PeriodMs)], first);
        Assert.Equal(first, second);
    }

    [Fact]
    public void A_copy_that_is_gone_is_not_woken_any_more_and_without_copies_no_timer_runs()
    {
        using CopyClock clock = new(_time, _log);
        Turns held = new() { Holds = true };
        int woken = 0;
        CopyWaker copy = clock.Wake(held, () => woken++);
        Assert.NotNull(_time.NextMs);
        _time.AdvanceTo(_time.NowMs + PeriodMs);
        copy.Dispose();
        copy.Dispose();
        held.Release();
        Assert.Equal(0, woken);
        Assert.Null(_time.NextMs);
    }

    [Fact]
    public void A_copy_that_gets_no_turn_has_at_most_one_pending_tick()
    {
        using CopyClock clock = new(_time, _log);
        Turns held = new() { Holds = true };
        int woken = 0, others = 0;
        using IDisposable slow = clock.Wake(held, () => woken++);
        using IDisposable other = clock.Wake(new Turns(), () => others++);
        _time.AdvanceTo(_time.NowMs + (5 * PeriodMs));
        Assert.Equal((0, 5), (woken, others));
        held.Release();
        Assert.Equal(1, woken);
        _time.AdvanceTo(_time.NowMs + PeriodMs);
        held.Release();
        Assert.Equal(2, woken);
    }

    [Fact]
    public void Many_copies_are_woken_in_parts_and_each_as_often_as_one_alone()
    {
        using CopyClock clock = new(_time, _log);
        const int many = CopyClock.TogetherMax + 1;
        int[] woken = new int[many];
        Dictionary<long, int> atOnce = [];
        IDisposable[] copies = [.. Enumerable.Range(0, many).Select(i => clock.Wake(new Turns(), () =>
        {
            woken[i]++;
            atOnce[_time.NowMs] = atOnce.GetValueOrDefault(_time.NowMs) + 1;
        }))];
        _time.AdvanceTo(_time.NowMs + (10 * PeriodMs));
        Assert.All(woken, static count => Assert.Equal(10, count));
        Assert.Equal(10 * CopyClock.Parts, atOnce.Count);
        Assert.All(atOnce.Values, static count => Assert.InRange(count, many / CopyClock.Parts, (many / CopyClock.Parts) + 1));

        // With the excess copy removed, the others are ticked together again.
        copies[0].Dispose();
        atOnce.Clear();
        _time.AdvanceTo(_time.NowMs + (2 * PeriodMs));
        Assert.Equal([many - 1, many - 1], atOnce.Values);
        foreach (CopyWaker copy in copies)
            copy.Dispose();
    }

    [Fact]
    public void All_primaries_of_a_default_cluster_and_their_former_replicas_share_a_tick()
    {
        using CopyClock clock = new(_time, _log);
        int all = 2 * new GridOptions().ShardCount;
        List<long> woken = [];
        CopyWaker[] copies = [.. Enumerable.Range(0, all).Select(_ => clock.Wake(new Turns(), () => woken.Add(_time.NowMs)))];
        _time.AdvanceTo(_time.NowMs + PeriodMs);
        Assert.Equal(all, woken.Count);
        Assert.Single(woken.Distinct());
        foreach (CopyWaker copy in copies)
            copy.Dispose();
    }

    [Theory]
    [InlineData(2)]
    [InlineData(CopyClock.TogetherMax + 1)]
    public void Copies_that_rest_are_woken_seldom_and_the_others_as_ever(int all)
    {
        using CopyClock clock = new(_time, _log);
        List<long>[] woken = [.. Enumerable.Range(0, all).Select(static _ => new List<long>())];
        CopyWaker[] copies = [.. woken.Select(times => clock.Wake(new Turns(), () => times.Add(_time.NowMs)))];
        foreach (CopyWaker copy in copies)
            copy.Rests = true;
        Rest(4);
        Assert.All(woken, static times => Assert.Equal(4, times.Count));
        Assert.Equal(4 * (all > CopyClock.TogetherMax ? CopyClock.Parts : 1), woken.SelectMany(static times => times).Distinct().Count());

        // One copy is busy until it becomes idle again. The others keep their schedule.
        copies[0].Rests = false;
        Rest(2);
        Assert.Equal(2 * Ticks.RestMs / PeriodMs, woken[0].Count);
        Assert.All(woken[1..], static times => Assert.Equal(2, times.Count));
        copies[0].Rests = true;
        Rest(4);
        Assert.All(woken, static times => Assert.Equal(4, times.Count));
        foreach (CopyWaker copy in copies)
            copy.Dispose();
        Assert.Null(_time.NextMs);

        void Rest(int times)
        {
            foreach (List<long> of in woken)
                of.Clear();
            _time.AdvanceTo(_time.NowMs + (times * Ticks.RestMs));
        }
    }

    [Fact]
    public void All_copies_can_be_woken_at_once()
    {
        using CopyClock clock = new(_time, _log);
        int woken = 0;
        using CopyWaker one = clock.Wake(new Turns(), () => woken++);
        using CopyWaker two = clock.Wake(new Turns(), () => woken++);
        one.Rests = two.Rests = true;
        clock.WakeAll();
        Assert.Equal(2, woken);
    }

    [Fact]
    public void A_wake_during_an_inline_tick_schedules_a_turn()
    {
        using CopyClock clock = new(_time, _log);
        Turns held = new() { Holds = true };
        (int inline, int turns) = (0, 0);
        using CopyWaker copy = clock.Wake(held, () => turns++, () =>
        {
            clock.WakeAll();
            inline++;
            return true;
        });
        _time.AdvanceTo(_time.NowMs + (3 * PeriodMs));
        held.Release();
        Assert.Equal((1, 1), (inline, turns));
    }

    [Fact]
    public void A_failed_turn_is_reported_and_the_next_one_runs()
    {
        using CopyClock clock = new(_time, _log);
        int woken = 0;
        using CopyWaker copy = clock.Wake(new Turns(), () => throw new InvalidOperationException($"turn {++woken}"));
        _time.AdvanceTo(_time.NowMs + (2 * PeriodMs));
        Assert.Equal(["turn 1", "turn 2"], _log.Failures);
    }

    /// <summary>A scheduler that runs turns immediately, or holds them until they are released.</summary>
    private sealed class Turns : TaskScheduler
    {
        private readonly Queue<Task> _held = [];

        public bool Holds { get; init; }

        public void Release()
        {
            while (_held.TryDequeue(out Task? task))
                TryExecuteTask(task);
        }

        protected override void QueueTask(Task task)
        {
            if (Holds)
                _held.Enqueue(task);
            else
                TryExecuteTask(task);
        }

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => _held;
    }

    private sealed class FailureLog : ILogger<CopyClock>
    {
        public List<string> Failures { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) => Failures.Add($"{exception?.Message}");
    }
}
