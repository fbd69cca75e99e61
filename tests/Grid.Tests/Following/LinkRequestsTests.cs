using Grid.Admin;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Following;

/// <summary>What an operator learns about a request whose reply is lost.</summary>
public sealed class LinkRequestsTests
{
    private const string Name = FollowRequest.DefaultName;

    private static readonly FollowStatus Streaming = new() { Name = Name, Keyspaces = ["orders"], State = FollowState.Streaming };

    private readonly VirtualTime _time = new();
    private readonly LossyGrain _grain = new();

    private LinkRequests Requests => new(_grain, _time);

    [Fact]
    public async Task A_link_that_was_stored_is_reported_as_soon_as_the_status_shows_it()
    {
        FollowRequest request = new();
        _grain.After = [Streaming with { RequestId = request.Id }];
        _grain.StaleReads = 3;
        FollowCheck check = await CompleteAsync(() => Requests.FollowAsync(request));
        Assert.Empty(check.Problems);
        Assert.Equal(["orders"], check.Keyspaces);
    }

    [Fact]
    public async Task The_link_of_an_earlier_request_proves_nothing()
    {
        _grain.After = [Streaming with { RequestId = new FollowRequest().Id }];
        await AssertUnknownAsync(() => Requests.FollowAsync(new FollowRequest()), "is streaming");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_link_that_has_ended_is_reported(bool isPromotion)
    {
        _grain.Before = [Streaming];
        _grain.After = isPromotion ? [Streaming with { State = FollowState.Promoted }] : [];
        _grain.Failure = new GridIndeterminateException("The metadata store did not confirm a change.");
        FollowOutcome outcome =
            await CompleteAsync(() => isPromotion ? Requests.PromoteAsync(Name, new()) : Requests.StopAsync(Name, force: false));
        Assert.Equal(["orders"], outcome.Keyspaces);
    }

    [Fact]
    public async Task A_promotion_is_no_success_until_the_keyspaces_are_writable()
    {
        _grain.Before = [Streaming];
        _grain.After = [Streaming with { State = FollowState.Promoting }];
        await AssertUnknownAsync(() => Requests.PromoteAsync(Name, new()), "is promoting");
    }

    [Fact]
    public Task A_link_that_never_existed_was_not_promoted() => AssertUnknownAsync(() => Requests.PromoteAsync(Name, new()), "no link");

    [Fact]
    public async Task A_rejection_stands_even_if_another_operator_has_ended_the_link()
    {
        _grain.Before = [Streaming];
        _grain.Failure = new GridException("Clients are still writing to the source.");
        Assert.Same(_grain.Failure, await Record.ExceptionAsync(() => CompleteAsync(() => Requests.PromoteAsync(Name, new()))));
    }

    private async Task AssertUnknownAsync<T>(Func<Task<T>> send, string state)
    {
        TimeoutException failure = await Assert.ThrowsAsync<TimeoutException>(() => CompleteAsync(send));
        Assert.Contains("outcome is unknown", failure.Message);
        Assert.Contains(state, failure.Message);
    }

    /// <summary>Without a synchronization context, a timer runs the request up to its next delay.</summary>
    private Task<T> CompleteAsync<T>(Func<Task<T>> send) => Task.Run(() =>
    {
        Task<T> request = send();
        while (_time.NextMs is { } next)
            _time.AdvanceTo(next);
        return request;
    });

    /// <summary>Fails every change, after which the links are <see cref="After"/>.</summary>
    private sealed class LossyGrain : IFollowGrain
    {
        private bool _wasCalled;

        public FollowStatus[] Before { get; set; } = [];

        public FollowStatus[] After { get; set; } = [];

        public int StaleReads { get; set; }

        public Exception Failure { get; set; } = new TimeoutException("The response did not arrive on time.");

        public Task<FollowStatus[]> GetLinksAsync() => Task.FromResult(_wasCalled && StaleReads-- <= 0 ? After : Before);

        public Task<FollowCheck> FollowAsync(FollowRequest request) => FailAsync<FollowCheck>();

        public Task<FollowComparison> VerifyLinkAsync(string name) => FailAsync<FollowComparison>();

        public Task<FollowOutcome> PromoteLinkAsync(string name, PromoteRequest request) => FailAsync<FollowOutcome>();

        public Task<FollowOutcome> StopLinkAsync(string name, bool force) => FailAsync<FollowOutcome>();

        private Task<T> FailAsync<T>()
        {
            _wasCalled = true;
            return Task.FromException<T>(Failure);
        }
    }
}
