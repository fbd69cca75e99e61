using System.Net;
using System.Security.Claims;
using System.Text;
using System.Text.Encodings.Web;
using Grid.Admin;
using Grid.Silo;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Admin;

/// <summary>The paths and the authorization of the admin page in an application. These requests never reach a cluster.</summary>
public sealed class MapGridAdminTests
{
    private const string Check = "/grid/api/actions/check";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("/grid/", "\"assets/app.js\"")]
    [InlineData("/grid/shards/3", "\"../assets/app.js\"")]
    [InlineData("/grid/shards/3/", "\"../../assets/app.js\"")]
    [InlineData("/grid/keyspaces/a%2Fb", "\"../assets/app.js\"")]
    public async Task Development_needs_no_policy_and_asset_urls_are_relative(string path, string expected)
    {
        await using Site site = await Site.StartAsync(Environments.Development, static app => app.MapGridAdmin("/grid"));
        Assert.Contains(expected, await site.Http.GetStringAsync(path, Token), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, await site.GetAsync("/grid/assets/app.js"));
    }

    [Fact]
    public async Task The_prefix_without_a_slash_redirects_to_the_page()
    {
        await using Site site = await Site.StartAsync(Environments.Development, static app => app.MapGroup("/ops").MapGridAdmin("/grid"));
        using HttpResponseMessage page = await site.Http.GetAsync("/ops/grid?a=b", Token);
        Assert.Equal((HttpStatusCode.OK, "/ops/grid/?a=b"), (page.StatusCode, page.RequestMessage!.RequestUri!.PathAndQuery));
    }

    [Theory]
    [InlineData("no policy")]
    [InlineData("only an action policy")]
    [InlineData("an anonymous group")]
    public async Task Outside_development_every_endpoint_needs_a_policy(string setup)
    {
        await using Site site = await Site.StartAsync(Environments.Staging, app =>
        {
            if (setup == "an anonymous group")
                app.MapGroup("").AllowAnonymous().MapGridAdmin("/grid", EnableActions).RequireAuthorization("viewers");
            else
                app.MapGridAdmin("/grid", setup == "no policy" ? null : EnableActions);
        });
        Assert.True(site.Endpoints.Length > 20);
        foreach ((HttpMethod method, string path) in site.Endpoints)
        {
            using HttpResponseMessage response = await site.SendAsync(method, path, "viewer,operator");
            Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
            Assert.Contains("RequireAuthorization()", await response.Content.ReadAsStringAsync(Token), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task The_policy_covers_every_endpoint_and_actions_need_both_policies()
    {
        await using Site site = await Site.StartAsync(
            Environments.Production, static app => app.MapGridAdmin("/grid", EnableActions).RequireAuthorization("viewers"));
        foreach ((HttpMethod method, string path) in site.Endpoints)
        {
            using HttpResponseMessage anonymous = await site.SendAsync(method, path, null), other = await site.SendAsync(method, path, "operator");
            Assert.Equal((HttpStatusCode.Unauthorized, HttpStatusCode.Forbidden), (anonymous.StatusCode, other.StatusCode));
        }

        Assert.Equal(HttpStatusCode.OK, await site.GetAsync("/grid/", "viewer"));
        Assert.Equal(HttpStatusCode.Forbidden, await site.PostAsync(Check, "viewer"));
        Assert.Equal(HttpStatusCode.OK, await site.PostAsync(Check, "viewer,operator"));
    }

    [Fact]
    public async Task The_page_is_read_only_without_an_action_policy()
    {
        await using Site site = await Site.StartAsync(Environments.Development, static app => app.MapGridAdmin("/grid"));
        Assert.Equal(HttpStatusCode.Forbidden, await site.PostAsync(Check, "viewer,operator"));
    }

    [Theory]
    [InlineData(AdminDataAccess.None, "activity add cancel change consumers create dead-letters discard expire indexes jobs largest " +
        "pause plan read replay resume retire rewind search skip subscriptions transactions trigger unschedule unsubscribe")]
    [InlineData(AdminDataAccess.Read, "add cancel change create discard expire pause replay resume retire rewind skip trigger " +
        "unschedule unsubscribe")]
    [InlineData(AdminDataAccess.Write, "")]
    public async Task The_data_access_limits_the_data_browser(AdminDataAccess access, string expected)
    {
        await using Site site = await Site.StartAsync(
            Environments.Development, app => app.MapGridAdmin("/grid", admin => (admin.ActionPolicy, admin.DataAccess) = ("operators", access)));
        List<string> forbidden = [];
        foreach ((_, string path) in site.Endpoints.Where(static endpoint => endpoint.Path.Contains("/data/", StringComparison.Ordinal)))
        {
            if (await site.PostAsync(path, "operator") == HttpStatusCode.Forbidden)
                forbidden.Add(path.Split('/')[^1]);
        }

        Assert.Equal(expected, string.Join(' ', forbidden.Order(StringComparer.Ordinal)));
    }

    [Theory]
    [InlineData("application/json", "same-origin", HttpStatusCode.OK)]
    [InlineData("application/json", "same-site", HttpStatusCode.Forbidden)]
    [InlineData("application/json", "cross-site", HttpStatusCode.Forbidden)]
    [InlineData("text/plain", "same-origin", HttpStatusCode.UnsupportedMediaType)]
    public async Task An_action_must_be_json_from_the_same_origin(string type, string fetchSite, HttpStatusCode expected)
    {
        await using Site site = await Site.StartAsync(Environments.Development, static app => app.MapGridAdmin("/grid", EnableActions));
        site.Http.DefaultRequestHeaders.Add("Sec-Fetch-Site", fetchSite);
        using HttpResponseMessage response = await site.SendAsync(HttpMethod.Post, Check, "operator", type);
        Assert.Equal((expected, true), (response.StatusCode, response.Headers.CacheControl?.NoStore));
    }

    [Fact]
    public async Task Mapping_fails_without_a_silo_or_with_an_empty_action_policy()
    {
        await using WebApplication bare = Site.CreateBuilder(Environments.Development).Build();
        Assert.Contains("AddGrid()", Assert.Throws<InvalidOperationException>(() => bare.MapGridAdmin("/grid")).Message, StringComparison.Ordinal);
        await using Site site = await Site.StartAsync(Environments.Development, static app =>
            Assert.Throws<ArgumentException>(() => app.MapGridAdmin("/grid", static admin => admin.ActionPolicy = " ")));
    }

    private static void EnableActions(GridAdminOptions admin) => admin.ActionPolicy = "operators";

    private sealed class Site(WebApplication app) : IAsyncDisposable
    {
        public HttpClient Http { get; } = new() { BaseAddress = new Uri(app.Urls.Single()) };

        public (HttpMethod Method, string Path)[] Endpoints =>
        [
            .. ((IEndpointRouteBuilder)app).DataSources.SelectMany(static source => source.Endpoints).Cast<RouteEndpoint>().Select(static endpoint => (
                HttpMethod.Parse(endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods[0]),
                endpoint.RoutePattern.RawText!.Replace("{shard:int}", "3", StringComparison.Ordinal).Replace("{name}", "orders", StringComparison.Ordinal))),
        ];

        public static WebApplicationBuilder CreateBuilder(string environment)
        {
            WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { EnvironmentName = environment });
            builder.Services.AddRouting();
            builder.WebHost.UseKestrelCore().ConfigureKestrel(static kestrel => kestrel.Listen(IPAddress.Loopback, 0));
            return builder;
        }

        public static async Task<Site> StartAsync(string environment, Action<WebApplication> map)
        {
            WebApplicationBuilder builder = CreateBuilder(environment);
            builder.Services.AddSingleton<GridHealth>(static _ => throw new InvalidOperationException("The request reached the silo."));
            builder.Services.AddSingleton(static services => new GridRecovery(services));
            builder.Services.AddWebEncoders().AddAuthenticationCore(static schemes => schemes.AddScheme<RoleHeader>("roles", null));
            builder.Services.AddAuthorizationBuilder()
                .AddPolicy("viewers", static policy => policy.RequireRole("viewer"))
                .AddPolicy("operators", static policy => policy.RequireRole("operator"));
            WebApplication app = builder.Build();
            map(app);
            await app.StartAsync(Token);
            return new Site(app);
        }

        public async Task<HttpStatusCode> GetAsync(string path, string? roles = null)
        {
            using HttpResponseMessage response = await SendAsync(HttpMethod.Get, path, roles);
            return response.StatusCode;
        }

        public async Task<HttpStatusCode> PostAsync(string path, string roles)
        {
            using HttpResponseMessage response = await SendAsync(HttpMethod.Post, path, roles);
            return response.StatusCode;
        }

        public async Task<HttpResponseMessage> SendAsync(HttpMethod method, string path, string? roles, string type = "application/json")
        {
            using HttpRequestMessage request = new(method, path);
            if (method == HttpMethod.Post)
                request.Content = new StringContent("{}", Encoding.UTF8, type);
            if (roles is not null)
                request.Headers.Add("Roles", roles);
            return await Http.SendAsync(request, Token);
        }

        public ValueTask DisposeAsync()
        {
            Http.Dispose();
            return app.DisposeAsync();
        }
    }

    /// <summary>Authenticates a user with the roles in a request header.</summary>
    private sealed class RoleHeader(IOptionsMonitor<AuthenticationSchemeOptions> options, ILoggerFactory logs, UrlEncoder encoder)
        : AuthenticationHandler<AuthenticationSchemeOptions>(options, logs, encoder)
    {
        protected override Task<AuthenticateResult> HandleAuthenticateAsync()
        {
            if (Request.Headers["Roles"] is not [{ } roles])
                return Task.FromResult(AuthenticateResult.NoResult());
            ClaimsIdentity user = new(roles.Split(',').Select(static role => new Claim(ClaimTypes.Role, role)), Scheme.Name);
            return Task.FromResult(AuthenticateResult.Success(new AuthenticationTicket(new ClaimsPrincipal(user), Scheme.Name)));
        }
    }
}
