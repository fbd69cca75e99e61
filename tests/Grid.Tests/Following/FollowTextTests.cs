using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Server.Commands.Doctor;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Following;

/// <summary>What status, errors and <c>grid doctor</c> show of a link.</summary>
public sealed class FollowTextTests
{
    [Theory]
    [InlineData("redis://host:1", "redis://host:1", null, null)]
    [InlineData("redis://ann:p%40ss@host:1,other:2?mode=scan", "redis://host:1,other:2?mode=scan", "ann", "p@ss")]
    [InlineData("rediss://:a/b?c:d@e@host", "rediss://host", null, "a/b?c:d@e")]
    [InlineData("redis://secret@host", "redis://host", null, "secret")]
    public void Credentials_are_moved_out_of_the_url(string url, string shown, string? user, string? password)
    {
        Dictionary<string, string> secrets = [];
        Assert.Equal(shown, FollowSources.RemoveCredentials(url, secrets));
        Assert.Equal((user, password), (secrets.GetValueOrDefault(FollowSecrets.User), secrets.GetValueOrDefault(FollowSecrets.Password)));
    }

    [Fact]
    public void No_text_has_a_password()
    {
        FollowLink link = new() { Name = "a", Secrets = new() { [FollowSecrets.Password] = "hunter2" } };
        Assert.Equal("ERR unknown command 'AUTH', with '***'", FollowSources.Describe(new IOException("ERR unknown command 'AUTH', with 'hunter2'"), link));
        Assert.Equal("a", $"{link}");
        Assert.DoesNotContain("hunter2", Assert.Throws<GridException>(() => FollowSources.RemoveCredentials("redis://h?password=hunter2", [])).Message);
    }

    [Fact]
    public void Json_has_the_name_of_a_state() =>
        Assert.Contains("\"Streaming\"", JsonSerializer.Serialize(new FollowStatus { State = FollowState.Streaming }));

    [Fact]
    public void The_lag_grows_while_the_link_is_down_and_the_doctor_reports_it()
    {
        FakeTimeProvider time = new();
        (LinkProgress progress, FollowLink link) = (new(time), new() { Name = "a", IsComplete = true });
        progress.Report(new FollowProgress(FollowState.Streaming) { Lag = TimeSpan.FromSeconds(1) });
        Assert.Empty(Checks());
        time.Advance(TimeSpan.FromSeconds(40));
        Assert.Equal(["follow.lag"], Checks());
        progress.OnRunEnded("The connection was reset.");
        time.Advance(TimeSpan.FromSeconds(9));
        Assert.Equal(50, progress.StatusOf(link, "silo").LagSeconds);
        Assert.Equal(["follow.disconnected"], Checks());
        link = link with { Phase = FollowPhase.Failed };
        Assert.Equal(["follow.failed"], Checks());

        string[] Checks()
        {
            Findings findings = new();
            FollowChecks.Check([progress.StatusOf(link, "silo")], findings);
            return [.. findings.All.Select(static finding => finding.Check)];
        }
    }
}
