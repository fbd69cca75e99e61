using Grid.Client.Contracts.Operator;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <content>Tests the control of links.</content>
public sealed partial class UserTests
{
    [Fact]
    public async Task Only_an_administrator_controls_links_and_the_audit_log_has_no_password()
    {
        await AddAsync("boss", "*=all", "boss's");
        string password = CheapHash.Of("viewer's");
        await ChangeAsync(new UserRecord { Name = "viewer", Password = password, Grants = ["orders=data", "*=view"] }, isNew: true);
        using IHost host = await StartOrleansClientAsync("Security:User=viewer", "Security:UserPassword=viewer's");
        IFollowGrain links = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0);
        FollowRequest request = new() { Source = "unknown://ann:hunter2@source", Replace = true };

        await Until.AnswersAsync("the links are listed", async () => await Record.ExceptionAsync(links.GetLinksAsync) is null);
        await DeniedAsync(() => links.FollowAsync(request));
        await DeniedAsync(() => links.VerifyLinkAsync(request.Name));
        await DeniedAsync(() => links.PromoteLinkAsync(request.Name, new PromoteRequest()));
        await DeniedAsync(() => links.StopLinkAsync(request.Name, force: true));

        await ChangeAsync(new UserRecord { Name = "viewer", Password = password, Grants = ["*=administer"] }, isNew: false);
        await Until.AnswersAsync("the request is checked", async () =>
            (await Record.ExceptionAsync(() => links.FollowAsync(request)))!.Message.StartsWith("The source must be a URL", StringComparison.Ordinal));
        Assert.Contains("User 'viewer' made an administrative call: FollowAsync(default replace)", _log);
        Assert.DoesNotContain(_log, static line => line.Contains("hunter2", StringComparison.Ordinal));
    }
}
