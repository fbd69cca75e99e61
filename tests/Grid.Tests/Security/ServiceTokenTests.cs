using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Security;
using Grid.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests service authentication with valid and forged tokens.</summary>
public sealed class ServiceTokenTests : IDisposable
{
    private const string Subject = "system:serviceaccount:shop:orders";

    private readonly TestIssuer _issuer = new();
    private readonly string _file = Path.GetTempFileName();
    private readonly AdjustedTime _time = new(new FakeTimeProvider(DateTimeOffset.UtcNow));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _issuer.Dispose();
        File.Delete(_file);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_valid_token_identifies_its_subject(bool isCurve)
    {
        using TestIssuer issuer = new(isCurve);
        using TestIssuer other = new(!isCurve);
        Assert.Equal(new TokenVerdict(Subject, null), Judge(issuer.Issue(Subject), other, issuer));
        Assert.Equal(new TokenVerdict(Subject, null), Judge(issuer.Issue(Subject, change: ("aud", TestIssuer.Audience)), issuer));
        Assert.Equal(new TokenVerdict(Subject, null), Judge(issuer.Issue(Subject, head: new { alg = isCurve ? "ES256" : "RS256" }), other, issuer));
        Assert.True(Judge(issuer.Issue(Subject), other).IsKeyUnknown);
    }

    [Fact]
    public void One_that_is_not_for_the_cluster_now_is_refused()
    {
        Refused("has expired", _issuer.Issue(Subject, -61));
        Refused("has expired", _issuer.Issue(Subject, change: ("exp", null)));
        Refused("not valid yet", _issuer.Issue(Subject, change: ("nbf", DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 3600)));
        Refused("issuer is 'others'", _issuer.Issue(Subject, change: ("iss", "others")));
        Refused("does not include 'grid'", _issuer.Issue(Subject, change: ("aud", "others")));
        Refused("does not include 'grid'", _issuer.Issue(Subject, change: ("aud", null)));
        Refused("no subject", _issuer.Issue(""));

        // Allow for clock skew.
        Assert.Null(Judge(_issuer.Issue(Subject, -1), _issuer).Refusal);
    }

    /// <summary>Covers forgeries that token libraries have accepted in the past.</summary>
    [Fact]
    public void An_unsigned_token_is_rejected()
    {
        string good = _issuer.Issue(Subject), other = _issuer.Issue("boss");
        string[] parts = good.Split('.');
        Refused("does not match any", $"{parts[0]}.{other.Split('.')[1]}.{parts[2]}");
        Refused("does not match any", $"{parts[0]}.{parts[1]}.");
        Refused("RS256 or ES256", _issuer.Issue(Subject, head: new { alg = "none" }));
        Refused("RS256 or ES256", _issuer.Issue(Subject, head: new { alg = "HS256" }));
        Refused("RS256 or ES256", _issuer.Issue(Subject, head: new { alg = "RS256", crit = new[] { "b64" }, b64 = false }));
        Refused("does not match any", _issuer.Issue(Subject, head: new { alg = "ES256" }));
        foreach (string nonsense in new[] { "", ".", "..", "a.b.c", $"{good}.{parts[2]}", new string('a', 10_000), $"bnVsbA.{parts[1]}.{parts[2]}" })
            Refused("not a signed JSON Web Token", nonsense);
    }

    [Theory]
    [InlineData(939, "it is not valid yet")]
    [InlineData(940, null)]
    [InlineData(2059, null)]
    [InlineData(2060, "it has expired")]
    public void The_lifetime_follows_the_silos_clock_with_a_minute_of_skew(long now, string? refusal)
    {
        string claims = $$"""{"iss":"{{TestIssuer.Name}}","aud":"grid","sub":"shop","nbf":1000,"exp":2000.0}""";
        string token = _issuer.Issue(Encoding.UTF8.GetBytes(claims));
        Assert.Equal(new TokenVerdict("shop", refusal), Judge(token, TestIssuer.KeySet(_issuer), DateTimeOffset.FromUnixTimeSeconds(now)));
    }

    [Fact]
    public void Deviations_that_the_library_tolerates_by_default_are_rejected()
    {
        Refused("does not include 'grid'", _issuer.Issue(Subject, change: ("aud", "grid/")));
        Refused("not a signed JSON Web Token", _issuer.Issue(Subject, change: ("sub", 7)));
        Refused("not a signed JSON Web Token", _issuer.Issue(Subject, change: ("exp", "99999999999")));
        Refused("not a signed JSON Web Token", _issuer.Issue(Subject, change: ("nbf", "1")));
        Refused("does not match any", _issuer.Issue(Subject, head: new { alg = "RS256", kid = "another" }));
    }

    [Fact]
    public void A_token_may_end_with_a_line_break() => Assert.Null(Judge($"{_issuer.Issue(Subject)}\r\n", _issuer).Refusal);

    [Theory]
    [InlineData("kid")]
    [InlineData("key_ops")]
    public void An_optional_field_of_a_key_may_be_null(string field) =>
        Assert.Null(Judge(_issuer.Issue(Subject), KeySetWith(field, null), DateTimeOffset.UtcNow).Refusal);

    [Theory]
    [InlineData("use", "enc")]
    [InlineData("kty", "oct")]
    [InlineData("n", "AQABAQAB")]
    [InlineData("e", "AQABAQAB")]
    public void A_key_of_another_use_type_or_size_is_skipped(string field, string value)
    {
        InvalidDataException error = Assert.Throws<InvalidDataException>(() => IssuerKeys.Parse(KeySetWith(field, value)));
        Assert.Contains("contains no key", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task New_keys_of_the_issuer_are_found()
    {
        using TestIssuer next = new(isCurve: true);
        File.WriteAllText(_file, "half writ");
        using ServiceTokens tokens = Make(_file);
        Assert.Null(await tokens.JudgeAsync(_issuer.Issue(Subject), Token));
        File.WriteAllText(_file, TestIssuer.KeySet(_issuer));
        Assert.Null(await tokens.JudgeAsync(_issuer.Issue(Subject), Token));
        _time.Skip(TimeSpan.FromSeconds(10));
        Assert.Equal(Subject, (await tokens.JudgeAsync(_issuer.Issue(Subject), Token))?.Subject);

        // Repeated unknown key IDs trigger only an occasional reload.
        File.WriteAllText(_file, TestIssuer.KeySet(next));
        Assert.True((await tokens.JudgeAsync(next.Issue(Subject), Token))?.IsKeyUnknown);
        _time.Skip(TimeSpan.FromSeconds(10));
        Assert.Null((await tokens.JudgeAsync(next.Issue(Subject), Token))!.Value.Refusal);
        Assert.True((await tokens.JudgeAsync(_issuer.Issue(Subject), Token))?.IsKeyUnknown);

        // The loaded keys stay valid while the file is missing.
        File.Delete(_file);
        _time.Skip(TimeSpan.FromMinutes(5));
        Assert.Null((await tokens.JudgeAsync(next.Issue(Subject), Token))!.Value.Refusal);
    }

    [Fact]
    public async Task Keys_come_from_a_server_too()
    {
        using TcpListener server = new(IPAddress.Loopback, 0);
        server.Start();
        Task serving = AnswerOnceAsync(server, TestIssuer.KeySet(_issuer));
        using ServiceTokens tokens = Make($"http://{server.LocalEndpoint}/openid/v1/jwks");
        Assert.Null((await tokens.JudgeAsync(_issuer.Issue(Subject), Token))!.Value.Refusal);
        await serving;

        // One caller's unknown key must not make others wait for an unresponsive server.
        _time.Skip(TimeSpan.FromSeconds(10));
        using TestIssuer foreign = new();
        Task<TokenVerdict?> unknown = tokens.JudgeAsync(foreign.Issue(Subject), Token);
        using TcpClient asking = await server.AcceptTcpClientAsync(Token);
        Assert.Null((await tokens.JudgeAsync(_issuer.Issue(Subject), Token))!.Value.Refusal);
        Assert.False(unknown.IsCompleted);

        // The client retries once.
        server.Stop();
        asking.Close();
        Assert.True((await unknown)!.Value.IsKeyUnknown);
    }

    [Theory]
    [InlineData("keys.json", "", "TokenIssuer")]
    [InlineData("http://keys.test/jwks", TestIssuer.Name, "without encryption")]
    [InlineData("https://keys.test/jwks", TestIssuer.Name, null)]
    [InlineData("", "", null)]
    public void Settings_by_which_tokens_could_be_anybodys_are_refused(string keys, string issuer, string? fault) =>
        Assert.Contains(fault ?? "", ServiceTokens.Fault(new GridSecurityOptions { TokenKeys = keys, TokenIssuer = issuer }) ?? "", StringComparison.Ordinal);

    private static TokenVerdict Judge(string token, params TestIssuer[] issuers) =>
        Judge(token, TestIssuer.KeySet(issuers), DateTimeOffset.UtcNow);

    private static TokenVerdict Judge(string token, string keySet, DateTimeOffset now) =>
        new TokenValidator(keySet, TestIssuer.Name, TestIssuer.Audience, new FakeTimeProvider(now)).ValidateAsync(token).Result;

    private void Refused(string why, string token) => Assert.Contains(why, Judge(token, _issuer).Refusal, StringComparison.Ordinal);

    private string KeySetWith(string field, string? value)
    {
        JsonNode set = JsonNode.Parse(TestIssuer.KeySet(_issuer))!;
        set["keys"]![0]![field] = value;
        return set.ToJsonString();
    }

    private ServiceTokens Make(string keys) =>
        new(Options.Create(new GridSecurityOptions { TokenKeys = keys, TokenIssuer = TestIssuer.Name }), _time, NullLogger<ServiceTokens>.Instance);

    private static async Task AnswerOnceAsync(TcpListener server, string body)
    {
        using TcpClient client = await server.AcceptTcpClientAsync(Token);
        using StreamReader request = new(client.GetStream(), leaveOpen: true);
        while (await request.ReadLineAsync(Token) is { Length: > 0 })
        {
        }

        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nContent-Length: {body.Length}\r\nConnection: close\r\n\r\n{body}"), Token);
    }
}
