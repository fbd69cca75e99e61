using System.Net;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Security;
using Grid.Security.Users;
using Grid.Testing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Checks that password guessing is throttled without blocking other clients.</summary>
public sealed class PasswordChecksTests
{
    private static readonly KnownUser Anna = User("anna"), Ben = User("ben");

    [Fact]
    public async Task Only_a_users_own_password_is_right()
    {
        using PasswordChecks checks = new(new AdjustedTime(TimeProvider.System) { MapDelay = static _ => TimeSpan.Zero });
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, Anna, "anna's"));
        Assert.Equal(LoginAnswer.Refused, await CheckAsync(checks, Anna, "ben's"));
        Assert.Equal(LoginAnswer.Refused, await CheckAsync(checks, Anna, ""));
        Assert.Equal(LoginAnswer.Refused, await checks.CheckAsync("nobody", null, "anna's", null));
        Assert.Equal(LoginAnswer.Refused, await CheckAsync(checks, new KnownUser(new UserRecord { Name = "by certificate" }), ""));

        // Cached or not, a wrong password stays wrong until it becomes the user's password.
        Assert.Equal(LoginAnswer.Refused, await CheckAsync(checks, Anna, "ben's"));
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, new KnownUser(new UserRecord { Name = "anna", Password = Ben.Password }), "ben's"));

        // A password change invalidates the old password immediately, even if it is cached.
        Assert.Equal(LoginAnswer.Refused, await CheckAsync(checks, new KnownUser(new UserRecord { Name = "anna", Password = Ben.Password }), "anna's"));
    }

    [Fact]
    public async Task Wrong_ones_wait_in_a_few_separate_slots()
    {
        FakeTimeProvider time = new();
        using PasswordChecks checks = new(time);
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, Anna, "anna's"));
        Task<LoginAnswer>[] wrong = [.. Enumerable.Range(0, PasswordChecks.PlacesMax).Select(guess => CheckAsync(checks, Anna, $"{guess}"))];

        // That address is throttled for the targeted user even with the right password, because any answer would reveal another guess.
        Assert.Equal(LoginAnswer.Later, await CheckAsync(checks, Anna, "one more"));
        Assert.Equal(LoginAnswer.Later, await CheckAsync(checks, Anna, "anna's"));
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, Anna, "anna's", "203.0.113.8"));
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, Ben, "ben's"));
        Assert.All(wrong, static check => Assert.False(check.IsCompleted));

        // Each check starts its delay only after it has hashed the password.
        Task<LoginAnswer[]> answers = Task.WhenAll(wrong);
        while (await Task.WhenAny(answers, Task.Delay(10, TestContext.Current.CancellationToken)) != answers)
            time.Advance(PasswordChecks.WrongTime);
        Assert.All(await answers, static answer => Assert.Equal(LoginAnswer.Refused, answer));
        Assert.Equal(LoginAnswer.Welcome, await CheckAsync(checks, Anna, "anna's"));
    }

    /// <summary>The throttling doesn't depend on the cost of a hash.</summary>
    private static KnownUser User(string name) => new(new UserRecord { Name = name, Password = PasswordHash.Of($"{name}'s", rounds: 1) });

    private static Task<LoginAnswer> CheckAsync(PasswordChecks checks, KnownUser user, string password, string from = "203.0.113.7") =>
        checks.CheckAsync(user.Name, user, password, new IPEndPoint(IPAddress.Parse(from), 1));
}
