using System.IO.Pipelines;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Security;
using Grid.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests passwords, tokens and certificates that come from memory.</summary>
public sealed class ProviderTests : IDisposable
{
    private const string Secret = "eyJhbGciOiJub25lIn0.c2VjcmV0.c2lnbmF0dXJl";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-providers-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("shop")]
    [InlineData("")]
    public async Task Each_login_has_the_current_secret(string user)
    {
        int calls = 0;
        GridSecurityOptions options = new() { User = user };
        ClusterSecurity security = Create(user.Length > 0 ? options.UsePasswordProvider(Next) : options.UseTokenProvider(Next));

        Assert.True(security.LogsIn);
        foreach (string expected in new[] { "secret-1", "secret-2" })
        {
            using MemoryStream login = new(await security.MakeLoginAsync(Token));
            Assert.Equal((user, expected), await LoginFrame.ReadLoginAsync(PipeReader.Create(login), Token));
        }

        ValueTask<string> Next(CancellationToken _) => new($"secret-{++calls}\n");
    }

    [Fact]
    public async Task A_provider_that_fails_is_named_without_its_secret()
    {
        string thrown = await FailAsync(static _ => throw new FormatException($"bad {Secret}"));
        Assert.Equal("The provider of UseTokenProvider threw FormatException: bad ***", thrown);
        Assert.Contains("an empty string", await FailAsync(static _ => new("")), StringComparison.Ordinal);

        static async Task<string> FailAsync(Func<CancellationToken, ValueTask<string>> provider)
        {
            ClusterSecurity security = Create(new GridSecurityOptions().UseTokenProvider(provider));
            IOException failure = await Assert.ThrowsAsync<IOException>(() => security.MakeLoginAsync(Token).AsTask());
            Assert.Null(failure.InnerException);
            return failure.Message;
        }
    }

    [Fact]
    public async Task A_provider_that_ignores_its_token_does_not_hold_up_the_connection()
    {
        using CancellationTokenSource deadline = new();
        ClusterSecurity security = Create(new GridSecurityOptions().UseTokenProvider(_ =>
        {
            deadline.Cancel();
            return new(new TaskCompletionSource<string>().Task);
        }));

        await Assert.ThrowsAsync<OperationCanceledException>(() => security.MakeLoginAsync(deadline.Token).AsTask());
    }

    [Fact]
    public void A_renewed_certificate_is_used_at_once_and_an_invalid_one_is_not()
    {
        TestAuthority authority = new(_home.FullName);
        X509Certificate2Collection roots = [];
        roots.ImportFromPemFile(authority.Root);
        X509Certificate2? current = X509Certificate2.CreateFromPemFile(authority.Issue("first"));
        GridSecurityOptions options = new GridSecurityOptions()
            .UseCertificateProvider(() => [current ?? throw new InvalidOperationException("The vault is down.")])
            .UseAuthorityProvider(() => roots);
        CertificateReloader certificates = new(options, NullLogger.Instance);
        ClusterCertificates first = certificates.Current;

        current.Dispose();
        Assert.Same(first, certificates.Current);
        Assert.NotEmpty(first.Own.GetECDsaPrivateKey()!.ExportPkcs8PrivateKey());
        current = null;
        Assert.Same(first, certificates.Current);
        current = X509Certificate2.CreateFromPemFile(authority.Issue("expired", days: -1));
        Assert.Same(first, certificates.Current);

        current = X509Certificate2.CreateFromPemFile(authority.Issue("second"));
        Assert.Equal(current.Thumbprint, certificates.Current.Own.Thumbprint);
        roots.ImportFromPemFile(new TestAuthority(_home.CreateSubdirectory("next").FullName, "next").Root);
        Assert.Equal(2, certificates.Current.Anchors.All.Count);
    }

    [Fact]
    public void A_contradictory_or_wrong_setting_fails_before_any_connection()
    {
        string root = new TestAuthority(_home.FullName).Root;
        X509Certificate2Collection keyless = [];
        keyless.ImportFromPemFile(root);
        Func<CancellationToken, ValueTask<string>> secret = static _ => new(Secret);

        Refused(new GridSecurityOptions { User = "a", UserPassword = null! }, "Security:UserPassword is null");
        Refused(new GridSecurityOptions().UsePasswordProvider(secret), "Set Security:User");
        Refused(new GridSecurityOptions { User = "a", UserPassword = Secret }.UsePasswordProvider(secret), "with Security:UserPassword");
        Refused(new GridSecurityOptions { User = "a" }.UseTokenProvider(secret), "with Security:User.");
        Refused(new GridSecurityOptions { TokenFile = Secret }.UseTokenProvider(secret), "with Security:TokenFile");
        Refused(new GridSecurityOptions { TokenFile = Secret }, "or call UseTokenProvider");
        Refused(new GridSecurityOptions().UseCertificateProvider(() => keyless), "Call UseAuthorityProvider");
        Refused(new GridSecurityOptions().UseAuthorityProvider(() => keyless), "Call UseCertificateProvider");
        Refused(new GridSecurityOptions { Certificate = root }.UseCertificateProvider(() => keyless), "with Security:Certificate");
        Refused(new GridSecurityOptions { Authority = root }.UseAuthorityProvider(() => keyless), "with Security:Authority");
        Refused(new GridSecurityOptions { Authority = root }.UseCertificateProvider(() => keyless), "0 certificates with a private key");
        Refused(new GridSecurityOptions { Authority = root }.UseCertificateProvider(() => []), "it returned no certificate");

        static void Refused(GridSecurityOptions options, string remedy)
        {
            string message = Assert.Throws<OptionsValidationException>(() => Create(options).Validate()).Message;
            Assert.Contains(remedy, message, StringComparison.Ordinal);
            Assert.DoesNotContain(Secret, message, StringComparison.Ordinal);
        }
    }

    private static ClusterSecurity Create(GridSecurityOptions options) =>
        new(Options.Create(options), NullLogger<ClusterSecurity>.Instance);
}
