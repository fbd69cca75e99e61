using System.Security.Cryptography;

namespace Grid.Cluster.Tests.Security;

/// <summary>Hashes passwords with one iteration, for tests in which the cost of a login doesn't matter.</summary>
internal static class CheapHash
{
    public static string Of(string password)
    {
        byte[] salt = RandomNumberGenerator.GetBytes(16);
        byte[] hash = Rfc2898DeriveBytes.Pbkdf2(password, salt, iterations: 1, HashAlgorithmName.SHA512, outputLength: 32);
        return $"pbkdf2-sha512$1${Convert.ToBase64String(salt)}${Convert.ToBase64String(hash)}";
    }
}
