using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Node.Files;

namespace Grid.Following.Links;

/// <summary>This silo's keys for the credentials of links. The keys are never in the metadata store. Thread-safe.</summary>
/// <remarks>
/// Encrypted secrets are one secret, <see cref="Encrypted"/>, with the value <c>KEY-ID:BASE64</c>. The bytes are the nonce, the tag and the
/// AES-256-GCM ciphertext of a JSON object. The link's URL is authenticated with it, so the value is useless for another server.
/// </remarks>
internal sealed class LinkKeys
{
    /// <summary>The name of the secret that holds all others.</summary>
    public const string Encrypted = LinkCredentials.Encrypted;

    private const int KeyBytes = 32;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;
    private const int IdBytes = 8;

    /// <summary>A key is created only by a silo that finds none, so a cluster rarely has two.</summary>
    private const int MaxKeys = 64;

    private readonly Lock _lock = new();
    private readonly string? _file;
    private volatile byte[][] _keys = [];
    private int _savedKeys;

    /// <param name="file">The file with one hexadecimal key on each line, or null if the silo has no data directory.</param>
    public LinkKeys(string? file) => _file = file;

    /// <summary>The keys. The first one encrypts.</summary>
    public byte[][] All => _keys;

    public static byte[] NewKey() => RandomNumberGenerator.GetBytes(KeyBytes);

    /// <summary>Returns whether a link has a password or a private key in plain text. A certificate's file can contain its key.</summary>
    public static bool IsExposed(FollowLink link) =>
        link.Secrets.Keys.Any(static name => name is FollowSecrets.Password or FollowSecrets.Key or FollowSecrets.Certificate);

    /// <summary>Adds keys to those in memory and on disk. Call it again after a failure.</summary>
    /// <exception cref="IOException">The file cannot be read or written. The keys are usable nevertheless.</exception>
    /// <exception cref="UnauthorizedAccessException">Access to the file is denied.</exception>
    public void Merge(byte[][] keys)
    {
        lock (_lock)
        {
            Add(keys);
            if (_file is null || (_savedKeys > 0 && _savedKeys == _keys.Length))
                return;

            // A corrupt line is skipped, because other silos have its key.
            string[] lines = File.Exists(_file) ? File.ReadAllLines(_file) : [];
            string[] intact = Array.FindAll(lines, static line => line.Length == 2 * KeyBytes && line.All(char.IsAsciiHexDigit));
            Add(intact.Select(Convert.FromHexString));
            if (_keys.Length > intact.Length)
                AtomicFile.Write(_file, string.Concat(_keys.Select(static key => $"{Convert.ToHexString(key)}\n")));
            _savedKeys = _keys.Length;
        }
    }

    /// <summary>Returns whether a link is encrypted with a key that this silo lacks.</summary>
    public bool LacksKeyOf(FollowLink link) => link.Secrets.TryGetValue(Encrypted, out string? text) && FindKey(text) is null;

    /// <summary>Returns the link with encrypted secrets. There must be a key.</summary>
    public FollowLink Encrypt(FollowLink link)
    {
        byte[] key = _keys[0];
        byte[] plain = JsonSerializer.SerializeToUtf8Bytes(link.Secrets);
        byte[] message = new byte[NonceBytes + TagBytes + plain.Length];
        Span<byte> nonce = message.AsSpan(0, NonceBytes);
        RandomNumberGenerator.Fill(nonce);
        using AesGcm cipher = new(key, TagBytes);
        cipher.Encrypt(nonce, plain, message.AsSpan(NonceBytes + TagBytes), message.AsSpan(NonceBytes, TagBytes), BindingOf(link));
        return link with { Secrets = new() { [Encrypted] = PrefixOf(key) + Convert.ToBase64String(message) } };
    }

    /// <summary>Returns the link with its secrets in plain text, or unchanged if that is impossible. Do not store the result.</summary>
    public FollowLink Decrypt(FollowLink link)
    {
        if (!link.Secrets.TryGetValue(Encrypted, out string? text) || FindKey(text) is not { } key)
            return link;
        try
        {
            byte[] message = Convert.FromBase64String(text[PrefixOf(key).Length..]);
            ReadOnlySpan<byte> ciphertext = message.AsSpan(NonceBytes + TagBytes);
            byte[] plain = new byte[ciphertext.Length];
            using AesGcm cipher = new(key, TagBytes);
            cipher.Decrypt(message.AsSpan(0, NonceBytes), ciphertext, message.AsSpan(NonceBytes, TagBytes), plain, BindingOf(link));
            return link with { Secrets = JsonSerializer.Deserialize<Dictionary<string, string>>(plain)! };
        }
        catch (Exception invalid) when (invalid is CryptographicException or FormatException or ArgumentOutOfRangeException)
        {
            return link;
        }
    }

    private static string PrefixOf(byte[] key) => $"{Convert.ToHexString(SHA256.HashData(key), 0, IdBytes)}:";

    private static byte[] BindingOf(FollowLink link) => Encoding.UTF8.GetBytes(link.Source);

    private byte[]? FindKey(string text) => Array.Find(_keys, key => text.StartsWith(PrefixOf(key), StringComparison.Ordinal));

    private void Add(IEnumerable<byte[]> keys) =>
        _keys = [.. _keys.Concat(keys).Where(static key => key.Length == KeyBytes).DistinctBy(Convert.ToHexString).Take(MaxKeys)];
}
