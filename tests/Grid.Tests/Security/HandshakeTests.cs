using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Security;
using Grid.Testing;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests which peers are admitted, and how rejections are logged.</summary>
public sealed class HandshakeTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-handshakes-");
    private readonly LineLog _log = new();
    private readonly TestAuthority _authority;

    public HandshakeTests() => _authority = new TestAuthority(_home.FullName);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_certificate_from_the_authority_is_accepted(bool isSilo)
    {
        (Stream ours, Stream theirs) = await ConnectAsync();
        ClusterSecurity silo = Of(_authority.Issue("silo")), other = Of(_authority.Issue("other", isSilo: isSilo));
        Task<Stream> accepted = silo.AcceptAsync(ours, null, isSilo);
        await using Stream there = await other.ConnectAsync(theirs, "silo", Ending);
        await using Stream here = await accepted;
        await there.WriteAsync("hello"u8.ToArray(), Ending);
        byte[] received = new byte[5];
        await here.ReadExactlyAsync(received, Ending);
        Assert.Equal("hello"u8.ToArray(), received);
        Assert.Empty(_log.Lines);
    }

    [Theory]
    [InlineData("expired", "has expired: it was valid until")]
    [InlineData("foreign", "was issued by 'CN=others' and does not chain to any authority in Security:Authority")]
    [InlineData("self-made", "is self-signed: no authority in Security:Authority issued it")]
    [InlineData("wrongly-named", "does not have the name 'silo', which is required of every silo (Security:Name)")]
    [InlineData("client", "has the wrong extended key usage: a client needs client authentication")]
    [InlineData("none", "it presented no certificate")]
    public async Task Any_other_certificate_is_rejected_and_logged_on_the_silo_port(string what, string expected)
    {
        (Stream ours, Stream theirs) = await ConnectAsync();
        ClusterSecurity silo = Of(_authority.Issue("silo"), name: "silo");
        await using SslStream foreign = new(theirs, leaveInnerStreamOpen: false, static (_, certificate, _, _) => certificate is not null);
        Task coming = foreign.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = "silo", ClientCertificateContext = what == "none" ? null : Context(Make(what)) }, Ending);
        IOException refusal = await Assert.ThrowsAnyAsync<IOException>(() => silo.AcceptAsync(ours, new IPEndPoint(IPAddress.Parse("10.0.0.7"), 1), isSilo: true));
        await coming.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Contains(expected, refusal.Message, StringComparison.Ordinal);
        Assert.StartsWith("Rejected a connection with 10.0.0.7: it", Assert.Single(_log.Lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("expired", "has expired")]
    [InlineData("foreign", "was issued by 'CN=others'")]
    [InlineData("self-made", "is self-signed")]
    [InlineData("wrongly-named", "does not have the name 'silo'")]
    public async Task A_silo_that_shows_anything_else_is_refused_by_those_who_connect(string what, string expected)
    {
        (Stream ours, Stream theirs) = await ConnectAsync();
        ClusterSecurity client = Of(_authority.Issue("client", isSilo: false), name: "silo");
        await using SslStream foreign = new(theirs, leaveInnerStreamOpen: false);
        Task taking = foreign.AuthenticateAsServerAsync(new SslServerAuthenticationOptions { ServerCertificateContext = Context(Make(what)) }, Ending);
        IOException refusal = await Assert.ThrowsAnyAsync<IOException>(() => client.ConnectAsync(ours, "10.0.0.7:30000", Ending));
        await taking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Contains(expected, refusal.Message, StringComparison.Ordinal);
        Assert.StartsWith("Rejected a connection with silo 10.0.0.7:30000: its certificate", Assert.Single(_log.Lines), StringComparison.Ordinal);
    }

    /// <summary>Most rejected peers retry immediately.</summary>
    [Fact]
    public void Repeated_rejections_are_logged_once_and_cannot_flood_the_log()
    {
        ClusterSecurity silo = Of(_authority.Issue("silo"));
        for (int i = 0; i < 1000; i++)
            silo.LogRejection(new IPEndPoint(IPAddress.Parse("10.0.0.7"), 1000 + i), "it is not encrypted");
        Assert.Single(_log.Lines);
        for (int i = 0; i < 100; i++)
            silo.LogRejection(new IPEndPoint(IPAddress.Parse($"10.0.1.{i}"), 1), "it is not encrypted");
        Assert.Equal(10, _log.Lines.Count);
    }

    [Fact]
    public void A_certificate_that_others_would_refuse_is_refused_by_its_owner()
    {
        OptionsValidationException expired = Assert.Throws<OptionsValidationException>(() => Of(_authority.Issue("old", days: -1)).FaultAsSilo());
        Assert.Contains("Security:Certificate is", expired.Message, StringComparison.Ordinal);
        Assert.Contains("has expired", expired.Message, StringComparison.Ordinal);
        Assert.Contains("has the wrong extended key usage", Of(_authority.Issue("client", isSilo: false)).FaultAsSilo(), StringComparison.Ordinal);
        Assert.Contains("does not have the name 'silo'", Of(_authority.Issue("other"), name: "silo").FaultAsSilo(), StringComparison.Ordinal);
        Assert.Null(Of(_authority.Issue("silo"), name: "silo").FaultAsSilo());
    }

    private static SslStreamCertificateContext Context(string file) => SslStreamCertificateContext.Create(X509Certificate2.CreateFromPemFile(file), null, offline: true);

    private static async Task<(Stream Ours, Stream Theirs)> ConnectAsync()
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        TcpClient theirs = new();
        await theirs.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Ending);
        return ((await listener.AcceptTcpClientAsync(Ending)).GetStream(), theirs.GetStream());
    }

    private string Make(string what) => what switch
    {
        "expired" => _authority.Issue("silo", days: -1, file: "stranger"),
        "foreign" => new TestAuthority(_home.CreateSubdirectory("foreign").FullName, "others").Issue("silo"),
        "self-made" => _authority.MakeWithoutAuthority("stranger"),
        "client" => _authority.Issue("silo", isSilo: false, file: "stranger"),
        _ => _authority.Issue(what),
    };

    /// <summary>Disables the effective timeouts, because handshakes can be arbitrarily slow on a busy machine.</summary>
    private ClusterSecurity Of(string certificate, string name = "") =>
        new(Options.Create(new GridSecurityOptions { Certificate = certificate, Authority = _authority.Root, Name = name }), _log) { HandshakeTime = Timeout.InfiniteTimeSpan, RejectionLogPeriod = TimeSpan.MaxValue };

    private sealed class LineLog : ILogger<ClusterSecurity>
    {
        public ConcurrentQueue<string> Lines { get; } = new();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) => Lines.Enqueue(formatter(state, exception));
    }
}
