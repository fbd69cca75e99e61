using Grid.Client;
using Grid.Journaling;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Journaling;

/// <summary>Tests when the journal storage retries a call, and how it decides the outcome of a write whose reply was lost.</summary>
public sealed class JournalRetryTests
{
    private static readonly TimeSpan RetryTimeout = TimeSpan.FromMinutes(10);
    private static readonly JournalHeader Before = JournalHeader.Create("json");

    private readonly FakeTimeProvider _time = new();
    private int _attempts;

    [Fact]
    public void A_content_write_is_recognized_until_the_content_changes_again()
    {
        JournalHeader after = Before with { ContentTag = "mine" };
        JournalWrite write = new(Before, after);
        Assert.True(write.WasApplied(after with { PropertiesTag = "other" }));
        Assert.False(write.WasApplied(Before with { PropertiesTag = "other" }));
        Assert.Null(write.WasApplied(Before with { ContentTag = "other" }));
        Assert.Null(write.WasApplied(null));
    }

    [Fact]
    public void A_metadata_write_is_recognized_until_the_metadata_changes_again()
    {
        JournalHeader after = Before with { PropertiesTag = "mine" };
        JournalWrite write = new(Before, after);
        Assert.True(write.WasApplied(after with { ContentTag = "other" }));
        Assert.False(write.WasApplied(Before with { ContentTag = "other" }));
        Assert.Null(write.WasApplied(Before with { PropertiesTag = "other" }));
    }

    [Fact]
    public void A_creation_and_a_delete_are_not_confused_with_the_creation_of_another_writer()
    {
        JournalHeader other = JournalHeader.Create("json");
        JournalWrite creation = new(Before: null, Before);
        Assert.True(creation.WasApplied(Before));
        Assert.Null(creation.WasApplied(other));

        JournalWrite delete = new(Before, After: null);
        Assert.True(delete.WasApplied(null));
        Assert.False(delete.WasApplied(Before with { PropertiesTag = "other" }));
        Assert.Null(delete.WasApplied(other));
    }

    [Fact]
    public async Task A_call_is_retried_until_the_timeout_and_then_throws_its_error()
    {
        Task<int> call = FailAsync(new GridUnavailableException("No primary."), CancellationToken.None);
        Assert.False(call.IsCompleted);
        _time.Advance(RetryTimeout);
        await Assert.ThrowsAsync<GridUnavailableException>(() => call);
        Assert.Equal(2, _attempts);
    }

    [Fact]
    public async Task A_permanent_error_and_a_call_of_a_stopping_silo_are_not_retried()
    {
        GridAccessDeniedException denied = new("Denied.");
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => FailAsync(denied, CancellationToken.None));
        CancellationToken stopping = new(canceled: true);
        await Assert.ThrowsAsync<GridUnavailableException>(() => FailAsync(new GridUnavailableException("No primary."), stopping));
        Assert.Equal(2, _attempts);
    }

    private Task<int> FailAsync(GridException error, CancellationToken stopping)
    {
        RetryPolicy retries = new(RetryTimeout, _time, NullLogger.Instance, stopping);
        return retries.RunAsync("cart/1", Fail, TestContext.Current.CancellationToken).AsTask();

        ValueTask<int> Fail()
        {
            _attempts++;
            return ValueTask.FromException<int>(error);
        }
    }
}
