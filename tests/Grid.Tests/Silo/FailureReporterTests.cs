using Grid.Client.Contracts.Operator;
using Grid.Silo.Events;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class FailureReporterTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly EventRing _ring;
    private readonly FailureReporter _failureReports;

    public FailureReporterTests()
    {
        _ring = new EventRing("127.0.0.1:11111@1", _time);
        _failureReports = new FailureReporter(_ring, _time);
    }

    [Fact]
    public void The_oldest_subject_is_forgotten_at_the_limit()
    {
        for (int silo = 0; silo <= FailureReporter.MaxSubjects; silo++)
        {
            _failureReports.Failed($"silo {silo}", EventSeverity.Error, null, "it fails");
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.False(_failureReports.IsFailing("silo 0"));
        Assert.True(_failureReports.IsFailing("silo 1"));
    }

    [Fact]
    public void A_failure_is_reported_when_it_begins_and_when_it_ends()
    {
        _failureReports.Works("store", null, "it works again");
        Assert.Empty(All());
        for (int i = 0; i < 1000; i++)
            _failureReports.Failed("store", EventSeverity.Error, 3, $"it fails: {i}", "127.0.0.1:11112@1");
        Assert.True(_failureReports.IsFailing("store"));
        Assert.False(_failureReports.IsFailing("another"));
        ClusterEvent began = Assert.Single(All());
        Assert.Equal((EventKind.Failure, EventSeverity.Error, 3, "it fails: 0", "127.0.0.1:11112@1"), (began.Kind, began.Severity, began.Shard, began.Text, began.About));

        _time.Advance(TimeSpan.FromSeconds(12.5));
        _failureReports.Works("another", null, "it works again");
        _failureReports.Works("store", null, "it works again");
        _failureReports.Works("store", null, "it works again");
        Assert.Equal(2, All().Count);
        ClusterEvent over = All()[1];
        Assert.Equal((EventKind.Failure, EventSeverity.Info, (int?)null, "it works again, after 12.5 s and 1,000 failures"), (over.Kind, over.Severity, over.Shard, over.Text));
        Assert.False(_failureReports.IsFailing("store"));
    }

    [Fact]
    public void A_flapping_problem_is_not_reported_every_time()
    {
        for (int i = 0; i < 100; i++)
        {
            _failureReports.Failed("store", EventSeverity.Error, null, $"it fails: {i}");
            _failureReports.Works("store", null, "it works again");
        }

        Assert.Equal(2, All().Count);
        _failureReports.Failed("another", EventSeverity.Warning, null, "another fails");
        Assert.Equal("another fails", All()[^1].Text);
        _time.Advance(FailureReporter.QuietTime);
        _failureReports.Failed("store", EventSeverity.Error, null, "it fails again");
        Assert.Equal("it fails again", All()[^1].Text);
    }

    private List<ClusterEvent> All() => _ring.Get(new EventQuery { Most = EventRing.EventsMax });
}
