using System.Globalization;
using System.Security.Cryptography;

namespace Grid.Security.Users;

/// <summary>
/// Hashes passwords with PBKDF2 and SHA-512. The salt and iteration count are stored with the hash, so that a later version can raise the
/// cost.
/// </summary>
internal static class PasswordHash
{
    private const string Kind = "pbkdf2-sha512";
    private const int Rounds = 210_000;
    private const int RoundsMax = 10_000_000;
    private const int SaltBytes = 16;
    private const int HashBytes = 32;

    /// <summary>A dummy hash that matches no password and takes as long to verify as a real one.</summary>
    public static string Decoy { get; } = Text(Rounds, new byte[SaltBytes], new byte[HashBytes]);

    /// <summary>Hashes a password with a new random salt. Takes about 100 ms with the default number of iterations.</summary>
    public static string Of(string password, int rounds = Rounds)
    {
        byte[] salt = RandomNumberGenerator.GetBytes(SaltBytes);
        return Text(rounds, salt, Rfc2898DeriveBytes.Pbkdf2(password, salt, rounds, HashAlgorithmName.SHA512, HashBytes));
    }

    /// <summary>Returns whether a password matches a hash. Takes as long as hashing.</summary>
    public static bool Fits(string password, string hash) => TryRead(hash, out int rounds, out byte[] salt, out byte[] expected)
        && CryptographicOperations.FixedTimeEquals(expected, Rfc2898DeriveBytes.Pbkdf2(password, salt, rounds, HashAlgorithmName.SHA512, expected.Length));

    /// <summary>Returns whether a string is a hash that <see cref="Fits"/> can verify.</summary>
    public static bool IsHash(string hash) => TryRead(hash, out _, out _, out _);

    private static string Text(int rounds, byte[] salt, byte[] hash) => string.Create(CultureInfo.InvariantCulture, $"{Kind}${rounds}${Convert.ToBase64String(salt)}${Convert.ToBase64String(hash)}");

    private static bool TryRead(string text, out int rounds, out byte[] salt, out byte[] hash)
    {
        (rounds, salt, hash) = (0, [], []);
        if (text.Split('$') is not [Kind, { } cost, { } salted, { } hashed] || !int.TryParse(cost, NumberStyles.None, CultureInfo.InvariantCulture, out rounds) || rounds is < 1 or > RoundsMax)
            return false;
        (salt, hash) = (new byte[SaltBytes], new byte[HashBytes]);
        return Convert.TryFromBase64String(salted, salt, out int saltLength) && saltLength == SaltBytes && Convert.TryFromBase64String(hashed, hash, out int hashLength) && hashLength == HashBytes;
    }
}
