using System.Security.Cryptography;
using Grid.Client;
using Grid.Client.Security;
using Grid.Server.Configuration;
using Grid.Silo.Hosting;
using Grid.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Puts a marked secret into each setting, and looks for it in the messages and in <c>grid config show</c>.</summary>
public sealed class SecretLeakTests : IDisposable
{
    private const string Mark = "MarkedSecret";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-secrets-");

    public static TheoryData<string> Secrets =>
    [
        $"-----BEGIN PRIVATE KEY-----\nMIGH{Mark}\n-----END PRIVATE KEY-----\n",
        $"MIGH{Mark}{new string('A', 80)}==",
        $"eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.{Mark}",
        $"ftp://anna:{Mark}@192.0.2.1/keys",
        $"http://anna:{Mark}@192.0.2.1/keys",
        $"http://192.0.2.1/keys?sv=1&signature={Mark}",
        $"192.0.2.1:6379,password={Mark}",
        $"Host=192.0.2.1;Password={Mark}",
    ];

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Secrets))]
    public void No_setting_repeats_a_secret(string secret)
    {
        string certificate = new TestAuthority(_home.FullName).Issue("silo");
        string file = Path.Combine(_home.FullName, "appsettings.json");
        File.WriteAllText(file, "{}");
        string[] keys = [.. SettingsCatalog.All.Select(static setting => setting.Key), "Silo", "ConnectionStrings:grid"];

        Assert.All(keys, key =>
        {
            Dictionary<string, string?> values = new() { ["Security:Certificate"] = certificate, [key] = secret };
            Assert.DoesNotContain(Mark, OutputOf(ServerConfiguration.LoadFrom(null, values)));
            Assert.DoesNotContain(Mark, OutputOf(ServerConfiguration.LoadApplication(file, values)));
            Assert.DoesNotContain(Mark, ErrorOfHost(values));
        });
    }

    [Fact]
    public async Task A_key_or_a_token_in_place_of_its_path_is_hidden_in_any_form()
    {
        string certificate = new TestAuthority(_home.FullName).Issue("silo");
        GridSecurityOptions options = new() { Certificate = certificate, Key = Mark, TokenFile = Mark };
        ClusterSecurity security = new(Options.Create(options), NullLogger<ClusterSecurity>.Instance);
        Dictionary<string, string?> values =
            new() { ["Security:Certificate"] = certificate, ["Security:Key"] = Mark, ["Security:TokenFile"] = Mark };

        string key = Assert.Throws<OptionsValidationException>(() => security.Description).ToString();
        string token = (await Assert.ThrowsAsync<FileNotFoundException>(
            () => security.MakeLoginAsync(CancellationToken.None).AsTask())).ToString();

        Assert.Contains("Security:Key is not the path of a file", key);
        Assert.Contains("Security:TokenFile is not the path of a file", token);
        Assert.DoesNotContain(Mark, key + token + OutputOf(ServerConfiguration.LoadFrom(null, values)));
    }

    [Fact]
    public void The_text_of_a_real_key_is_hidden_completely()
    {
        using RSA key = RSA.Create(2048);
        Assert.Equal("It is ***.", SecretText.Mask($"It is {key.ExportPkcs8PrivateKeyPem()}."));
        Assert.Equal("It is ***.", SecretText.Mask($"It is {Convert.ToBase64String(key.ExportPkcs8PrivateKey())}."));
    }

    [Theory]
    [InlineData("/var/lib/kubelet/pods/0123456789abcdef0123456789abcdef/volumes/secret/certificates/of/the/silo/tls.crt")]
    [InlineData("https://login.example/.well-known/jwks.json, as anna@example.com has set it")]
    [InlineData("for example 127.0.0.1:6379,password=...")]
    [InlineData("a:11111,b:11111;cluster=grid")]
    public void Other_text_is_kept(string text) => Assert.Equal(text, SecretText.Mask(text));

    private static string OutputOf(ServerConfiguration configuration)
    {
        ServerSettings.TryRead(configuration, out List<string> errors, out List<SettingWarning> warnings, startsSilo: true);
        return string.Join('\n', [.. errors, .. warnings, .. EffectiveSettings.Of(configuration)]);
    }

    private static string ErrorOfHost(Dictionary<string, string?> values)
    {
        HostSettings settings = new EmbeddedSettings(new ConfigurationBuilder().AddInMemoryCollection(values).Build()).Read();
        return $"{Record.Exception(() => settings.ApplyTo(new Grid.Silo.GridOptions()))} {string.Join(' ', settings.Warnings)}";
    }
}
