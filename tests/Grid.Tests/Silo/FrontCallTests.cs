using Grid.Client;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Silo.Requests;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests when a front replies to a bundle, and with which results.</summary>
public sealed class FrontCallTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly FrontCalls _calls;

    public FrontCallTests() => _calls = new FrontCalls(_time);

    public void Dispose() => _calls.Dispose();

    [Fact]
    public void All_replies_answer_at_once()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(3);
        for (int i = 2; i >= 0; i--)
        {
            Assert.False(answer.IsCompleted);
            tokens[i].Complete(Reply());
        }

        Assert.Equal([2, 1, 0], Places(answer, out long ticket));
        Assert.Equal(0, ticket);
        Assert.Equal(0, _calls.Count);
    }

    [Fact]
    public void Reads_do_not_wait_for_the_writes_of_their_bundle_that_wait_for_a_commit()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(2);
        tokens[0].OnExecuted();
        tokens[1].Complete(Reply());
        Assert.False(answer.IsCompleted);
        tokens[1].OnExecuted();
        Assert.Equal([1], Places(answer, out long ticket));

        Task<BatchBundle> rest = Collect(ticket);
        Assert.False(rest.IsCompleted);
        tokens[0].Complete(Reply());
        Assert.Equal([0], Places(rest, out long end));
        Assert.Equal(0, end);
    }

    [Fact]
    public void Writes_that_wait_for_a_commit_are_answered_together()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(2);
        tokens[0].OnExecuted();
        tokens[1].OnExecuted();
        tokens[1].Complete(Reply());
        Assert.False(answer.IsCompleted);
        tokens[0].Complete(Reply());
        Assert.Equal([1, 0], Places(answer, out long ticket));
        Assert.Equal(0, ticket);
    }

    /// <summary>A stopping host waits for its calls, and their timers no longer fire.</summary>
    [Fact]
    public void When_the_silo_stops_waiters_get_the_available_data_and_new_callers_are_rejected()
    {
        (Task<BatchBundle> waiting, ReplyToken[] tokens) = Open(2);
        (Task<BatchBundle> uncollected, ReplyToken[] later) = Open(2);
        later[0].OnExecuted();
        later[1].Complete(Reply());
        later[1].OnExecuted();
        Assert.True(uncollected.IsCompleted);
        tokens[1].Complete(Reply());
        Assert.False(waiting.IsCompleted);

        _calls.Dispose();

        Assert.Equal([1], Places(waiting, out _));
        Assert.False(_calls.HasCapacity);
        tokens[0].Complete(Reply());
        later[0].Complete(Reply());
        Assert.Equal(0, _calls.Count);
    }

    [Fact]
    public void The_first_response_is_prompt_even_if_empty_and_the_next_waits_for_a_change()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(3);
        Pass(FrontCall.PartialMs * 2);
        Assert.Empty(Places(answer, out long ticket));

        Task<BatchBundle> rest = Collect(ticket);
        Pass(FrontCall.PartialMs * 4);
        Assert.False(rest.IsCompleted);
        tokens[1].Complete(Reply());
        Pass(FrontCall.PartialMs);
        Assert.Equal([1], Places(rest, out ticket));

        rest = Collect(ticket);
        Pass(FrontCall.EmptyMs + FrontCall.PartialMs);
        Assert.Empty(Places(rest, out ticket));
        Assert.NotEqual(0, ticket);
    }

    [Fact]
    public void Replies_that_came_between_two_calls_are_given_to_the_next()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(2);
        Pass(FrontCall.PartialMs * 2);
        Places(answer, out long ticket);
        tokens[0].Complete(Reply());
        tokens[1].Complete(Reply());
        Assert.Equal([0, 1], Places(Collect(ticket), out ticket));
        Assert.Equal(0, ticket);
    }

    [Fact]
    public void A_ticket_is_good_for_one_call()
    {
        (Task<BatchBundle> answer, _) = Open(1);
        Pass(FrontCall.PartialMs * 2);
        Places(answer, out long ticket);
        Task<BatchBundle> rest = Collect(ticket);
        Assert.Throws<InvalidOperationException>(() => { _ = Collect(ticket); });
        Pass(FrontCall.EmptyMs + FrontCall.PartialMs);
        Places(rest, out long next);
        Assert.NotEqual(ticket, next);
        Assert.Throws<InvalidOperationException>(() => { _ = Collect(ticket); });
        Assert.Throws<InvalidOperationException>(() => { _ = Collect(ticket + (1L << 40)); });
    }

    [Fact]
    public void Uncollected_replies_are_dropped_with_their_buffers()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(2);
        Pass(FrontCall.PartialMs * 2);
        Places(answer, out long ticket);
        PooledBuffer early = Reply();
        PooledBuffer late = Reply();
        tokens[0].Complete(early);
        Pass(FrontCall.ForgottenMs + 100);
        Assert.Equal(0, _calls.Count);
        Assert.Throws<InvalidOperationException>(() => { _ = Collect(ticket); });
        tokens[1].Complete(late);
        Assert.Throws<ObjectDisposedException>(() => early.Span.Length);
        Assert.Throws<ObjectDisposedException>(() => late.Span.Length);
    }

    [Fact]
    public void A_second_reply_to_a_batch_is_dropped()
    {
        (Task<BatchBundle> answer, ReplyToken[] tokens) = Open(1);
        PooledBuffer second = Reply();
        tokens[0].Complete(Reply());
        tokens[0].Complete(second);
        Assert.Equal([0], Places(answer, out _));
        Assert.Throws<ObjectDisposedException>(() => second.Span.Length);
    }

    [Fact]
    public void A_call_whose_replies_are_ready_is_not_registered()
    {
        FrontCall call = new(_calls, count: 1);
        SlotOf(call, 0).Complete(Reply());
        Assert.Equal([0], Places(call.RespondAsync().AsTask(), out _));
        Assert.Equal(0, call.Id);
    }

    [Fact]
    public void A_held_call_has_one_response_however_long_it_waits()
    {
        FrontCall call = new(_calls, count: 1) { IsHeld = true };
        Task<BatchBundle> answer = call.RespondAsync().AsTask();
        Pass(10 * FrontCall.EmptyMs);
        Assert.False(answer.IsCompleted);
        SlotOf(call, 0).Complete(Reply());
        Assert.Equal([0], Places(answer, out _));
        Assert.Equal(0, _calls.Count);
    }

    [Fact]
    public void Only_the_sender_can_collect_a_reply_and_it_counts_toward_the_quota_until_then()
    {
        FrontCall call = new(_calls, count: 1) { Owner = this };
        using MemoryStream quota = new();
        ServedBatch batch = SlotOf(call, 0);
        batch.Quota = quota;
        Task<BatchBundle> answer = call.RespondAsync().AsTask();
        Pass(FrontCall.PartialMs * 2);
        Places(answer, out long ticket);
        batch.Complete(Reply());

        Assert.Throws<InvalidOperationException>(() => { _ = _calls.Collect(ticket, new object()).AsTask(); });
        Assert.True(quota.CanRead);
        Assert.Equal([0], Places(_calls.Collect(ticket, this).AsTask(), out _));
        Assert.False(quota.CanRead);
    }

    [Fact]
    public void A_call_fails_only_if_all_its_batches_are_denied()
    {
        FrontCall denied = new(_calls, count: 1), mixed = new(_calls, count: 2);
        SlotOf(denied, 0).Fail("no permission");
        SlotOf(mixed, 0).Fail("no permission");
        SlotOf(mixed, 1).Complete(Reply());
        Assert.IsType<GridAccessDeniedException>(denied.RespondAsync().AsTask().Exception?.InnerException);
        Assert.Equal([0, 1], Places(mixed.RespondAsync().AsTask(), out _));
    }

    private static ServedBatch SlotOf(FrontCall call, int place) => call.At(place, bytes: 100, canExecuteInline: true);

    private (Task<BatchBundle> Answer, ReplyToken[] Tokens) Open(int count)
    {
        FrontCall call = new(_calls, count);
        return (call.RespondAsync().AsTask(), [.. Enumerable.Range(0, count).Select(place => SlotOf(call, place))]);
    }

    private Task<BatchBundle> Collect(long ticket) => _calls.Collect(ticket).AsTask();

    private void Pass(long ms) => _time.AdvanceTo(_time.NowMs + ms);

    private static int[] Places(Task<BatchBundle> answer, out long ticket)
    {
        Assert.True(answer.IsCompletedSuccessfully, "it is not answered yet");
        BatchBundle replies = answer.GetAwaiter().GetResult();
        ticket = replies.Ticket;
        int[] places = [.. Enumerable.Range(0, replies.Count).Select(i => replies[i].Place)];
        replies.ReleaseReceived();
        return places;
    }

    private static PooledBuffer Reply() => ReplyHeader.Refusal(BatchStatus.Overloaded, 1, "a reply");
}
