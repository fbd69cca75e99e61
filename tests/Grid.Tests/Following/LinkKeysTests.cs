using Grid.Core.Tests.Formats.Oracles;
using Grid.Following.Links;
using Xunit;

namespace Grid.Tests.Following;

public sealed class LinkKeysTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private static FollowLink Plain => new() { Source = "redis://source", Secrets = { ["user"] = "ann", ["password"] = "hunter2" } };

    private string KeyFile => _folder.File("link-keys");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void The_stored_key_and_ciphertext_never_change()
    {
        const string Ciphertext = "630DCD2966C43366:AAECAwQFBgcICQoLVySSLVUJA+CzocmV7cw/HTwgpnq2lrV0/yW1sZOBDQP3s/UG0gY=";
        File.WriteAllText(KeyFile, "000102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F\n");
        FollowLink link = Open().Decrypt(Plain with { Secrets = new() { ["encrypted"] = Ciphertext } });
        Assert.Equal(KeyValuePair.Create("password", "hunter2"), Assert.Single(link.Secrets));
    }

    [Fact]
    public void A_restarted_silo_decrypts_with_every_key_that_it_has_received()
    {
        LinkKeys other = new(file: null);
        other.Merge([LinkKeys.NewKey()]);
        FollowLink foreign = other.Encrypt(Plain);
        LinkKeys keys = Open(LinkKeys.NewKey());
        FollowLink own = keys.Encrypt(Plain);
        Assert.False(LinkKeys.IsExposed(own));
        Assert.True(keys.LacksKeyOf(foreign));

        keys.Merge(other.All);
        File.AppendAllText(KeyFile, "corrupt\n");
        Assert.Equal(Plain.Secrets, Open().Decrypt(own).Secrets);
        Assert.Equal(Plain.Secrets, Open().Decrypt(foreign).Secrets);
    }

    [Fact]
    public void Secrets_are_unusable_without_their_key_for_another_server_and_if_corrupt()
    {
        LinkKeys keys = Open(LinkKeys.NewKey());
        FollowLink link = keys.Encrypt(Plain);
        string text = link.Secrets[LinkKeys.Encrypted];
        FollowLink[] unusable =
        [
            new LinkKeys(file: null).Decrypt(link),
            keys.Decrypt(link with { Source = "redis://other" }),
            keys.Decrypt(link with { Secrets = new() { [LinkKeys.Encrypted] = text[..21] } }),
            keys.Decrypt(link with { Secrets = new() { [LinkKeys.Encrypted] = text[..^1] } }),
        ];
        Assert.All(unusable, static one => Assert.Contains(
            "repeat 'grid follow'", Assert.Throws<IOException>(() => LinkCredentials.Resolve(one.Secrets, directory: "")).Message));
    }

    private LinkKeys Open(params byte[][] added)
    {
        LinkKeys keys = new(KeyFile);
        keys.Merge(added);
        return keys;
    }
}
