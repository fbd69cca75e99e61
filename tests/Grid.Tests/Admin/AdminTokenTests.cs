using System.Net;
using Grid.Server.Web.Admin;
using Grid.Testing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Admin;

public sealed class AdminTokenTests
{
    private const string Secret = "correct-horse-battery";

    [Fact]
    public async Task Only_the_token_itself_as_a_bearer_header_is_right()
    {
        AdminToken token = new(Secret, new AdjustedTime(TimeProvider.System) { MapDelay = static _ => TimeSpan.Zero });
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}"));
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"bearer {Secret}"));
        foreach (string? wrong in (string?[])[null, "", Secret, $"Basic {Secret}", $"Bearer {Secret} ", $"Bearer {Secret[..^1]}", $"Bearer {Secret.ToUpperInvariant()}", "Bearer "])
            Assert.Equal(TokenVerdict.Wrong, await CheckAsync(token, wrong));
    }

    [Fact]
    public async Task Without_a_token_there_are_no_actions()
    {
        AdminToken token = new("", TimeProvider.System);
        Assert.False(token.IsSet);
        Assert.Equal(TokenVerdict.Off, await CheckAsync(token, "Bearer "));
    }

    [Fact]
    public async Task Wrong_tokens_each_wait_in_one_of_a_few_slots()
    {
        FakeTimeProvider time = new();
        AdminToken token = new(Secret, time);
        Task<TokenVerdict>[] wrong = [.. Enumerable.Range(0, AdminToken.PlacesMax).Select(i => CheckAsync(token, $"Bearer guess-{i}"))];
        Assert.All(wrong, static check => Assert.False(check.IsCompleted));
        Assert.Equal(TokenVerdict.Busy, await CheckAsync(token, "Bearer one-more"));
        Assert.Equal(TokenVerdict.Busy, await CheckAsync(token, $"Bearer {Secret}"));
        time.Advance(AdminToken.WrongTime);
        Assert.All(await Task.WhenAll(wrong), static verdict => Assert.Equal(TokenVerdict.Wrong, verdict));
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}"));
    }

    [Fact]
    public async Task Token_guessing_does_not_block_other_callers()
    {
        FakeTimeProvider time = new();
        AdminToken token = new(Secret, time);
        List<Task<TokenVerdict>> wrong = [.. Enumerable.Range(0, AdminToken.PlacesMax).Select(i => CheckAsync(token, $"Bearer guess-{i}", "2001:db8:0:1::1"))];
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}"));
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}", "2001:db8:0:2::1"));
        Assert.Equal(TokenVerdict.Busy, await CheckAsync(token, $"Bearer {Secret}", "2001:db8:0:1::2"));

        // Fill the address table. Guesses must stay as rate-limited as before.
        wrong.AddRange(Enumerable.Range(1, AdminToken.AddressesMax - 1).Select(i => CheckAsync(token, "Bearer guess", $"192.0.2.{i}")));
        Assert.All(wrong, static check => Assert.False(check.IsCompleted));
        Assert.Equal(TokenVerdict.Busy, await CheckAsync(token, "Bearer guess", "198.51.100.1"));
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}", "192.0.2.1"));
        time.Advance(AdminToken.WrongTime);
        Assert.All(await Task.WhenAll(wrong), static verdict => Assert.Equal(TokenVerdict.Wrong, verdict));
        Assert.Equal(TokenVerdict.Right, await CheckAsync(token, $"Bearer {Secret}", "2001:db8:0:1::2"));
    }

    private static Task<TokenVerdict> CheckAsync(AdminToken token, string? authorization, string from = "203.0.113.7") =>
        token.CheckAsync(authorization, IPAddress.Parse(from), TestContext.Current.CancellationToken);
}
